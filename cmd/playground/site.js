// This file replaces the Go server on the static site. It defines window.play(script, core, first, isLogs), which runs
// a script in WebAssembly and returns a promise of the film as JSON.
'use strict'

// Each WebAssembly program registers its function in window.films (see core/main_js.go).
window.films = {}
// cores maps a mutant's name, or "shipped", to a promise of that function. A core is loaded on first use.
const cores = {}

async function load(name) {
  if (name === 'own') throw new Error('This site does not have your own functions. Run make playground in your copy of dbdb, and open the link there.')
  const { request } = await import('./play.js')
  const file = await request(`core/${name}.wasm.gzip`)
  const unpacked = file.body.pipeThrough(new DecompressionStream('gzip'))
  const go = new Go()
  go.argv = ['core', name]
  const wasm = new Response(unpacked, {headers: {'Content-Type': 'application/wasm'}})
  const {instance} = await WebAssembly.instantiateStreaming(wasm, go.importObject)
  go.run(instance)
  return window.films[name]
}

window.play = async (script, name = 'shipped', first = 0, isLogs = false) => {
  cores[name] ??= load(name)
  try {
    return (await cores[name])(script, first, isLogs)
  } catch (problem) {
    delete cores[name] // The next call loads the core again.
    throw problem
  }
}
