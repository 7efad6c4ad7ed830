package rig

// maxDifferences limits the differences in a finding. Further differences usually have the same cause.
const maxDifferences = 3

// compare returns a finding for the first step with a wrong fact, or else for a panic. It returns nil if the solution
// passes.
func compare(yours, reference *Trial) *Finding {
	if finding := compareFacts(yours, reference); finding != nil {
		return finding
	}
	if yours.panicked != "" {
		return describePanic(yours, reference)
	}
	return nil
}

func compareFacts(yours, reference *Trial) *Finding {
	var finding *Finding
	for _, got := range yours.facts {
		want, ok := reference.findFact(got.step, got.name)
		if !ok || got.agreesWith(want) {
			continue
		}
		if finding == nil {
			finding = &Finding{Steps: yours.steps[:got.step], Because: got.because}
		}
		isInFirstWrongStep := got.step == len(finding.Steps)
		if isInFirstWrongStep && len(finding.Yours) < maxDifferences {
			finding.Yours = append(finding.Yours, got.String())
			finding.Reference = append(finding.Reference, want.String())
		}
	}
	return finding
}

// describePanic contrasts a panic with what the reference returns in that step, and with the log that it leaves.
func describePanic(yours, reference *Trial) *Finding {
	what, because := ExplainPanic(yours.panicked)
	finding := &Finding{
		Steps:     yours.steps,
		Yours:     []string{what},
		Reference: []string{"does not panic"},
		Because:   because,
		Panics:    true,
	}
	for _, f := range reference.facts {
		isOutcome := f.name == "returns" || f.name == "log"
		if isOutcome && f.step == len(yours.steps) {
			finding.Reference = append(finding.Reference, f.String())
		}
	}
	return finding
}

func (t *Trial) findFact(step int, name string) (fact, bool) {
	for _, f := range t.facts {
		if f.step == step && f.name == name {
			return f, true
		}
	}
	return fact{}, false
}

func (f fact) agreesWith(reference fact) bool {
	if f.mayDiffer {
		return f.isAllowed
	}
	return f.value == reference.value
}

func (f fact) String() string { return f.name + " " + f.value }
