package main

import (
	"fmt"
	"slices"
)

// This file decides which exercises a student is led through, and which ones a grade covers.

// wholeCourse is the value of RULE= that selects all chapters.
const wholeCourse = "course"

// mainPath has the exercises that make learn leads a student through.
var mainPath = where(exercises, isRequired)

func isRequired(e *exercise) bool { return !e.isOptional }

// where returns the exercises for which a condition holds.
func where(all []*exercise, holds func(*exercise) bool) (found []*exercise) {
	for _, e := range all {
		if holds(e) {
			found = append(found, e)
		}
	}
	return found
}

func namesOf(all []*exercise) (names []string) {
	for _, e := range all {
		names = append(names, e.name)
	}
	return names
}

// choose returns the exercises that name selects: one exercise, a chapter, or by default the whole course.
func choose(name string) ([]*exercise, error) {
	if name == "" || name == wholeCourse {
		return exercises, nil
	}
	for _, c := range chapters {
		if c.name == name {
			return c.exercises, nil
		}
	}
	for _, e := range exercises {
		if e.name == name || e.alias == name {
			return []*exercise{e}, nil
		}
	}
	return nil, fmt.Errorf("there is no exercise or chapter %q. These exist, with optional ones in parentheses:%s", name, contents())
}

// contents lists the chapters and their exercises.
func contents() (list string) {
	for _, c := range chapters {
		list += fmt.Sprintf("\n  %-12s", c.name)
		for _, e := range c.exercises {
			if e.isOptional {
				list += " (" + e.name + ")"
			} else {
				list += " " + e.name
			}
		}
	}
	return list
}

// addedChapters are not in the first edition of the course, which requires the optional exercises
// instead. Submissions for that edition must keep their grades.
var addedChapters = []string{"leading", "serving"}

func isAdded(e *exercise) bool { return slices.Contains(addedChapters, e.chapter.name) }

// isFirstEdition reports whether the student's work may be a submission for the first edition.
func (w *workbook) isFirstEdition() bool {
	return !slices.ContainsFunc(where(exercises, isAdded), w.isWritten)
}

// graded returns the chosen exercises that count toward the grade for RULE=name. A written function always counts,
// because the student's database runs on it.
func graded(w *workbook, name string, chosen []*exercise) []*exercise {
	if len(chosen) == 1 {
		return chosen
	}
	requiresOptional := w.isFirstEdition() && name != wholeCourse
	return where(chosen, func(e *exercise) bool {
		switch {
		case e.isOptional:
			return requiresOptional || w.isWritten(e)
		case isAdded(e) && name == "":
			return slices.ContainsFunc(e.chapter.exercises, w.isWritten)
		default:
			return true
		}
	})
}
