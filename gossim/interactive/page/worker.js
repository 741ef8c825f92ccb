// The Web Worker that runs gossim under Pyodide.

import createPyodideModule from "./engine/pyodide.asm.js"
import {loadPyodide} from "./engine/pyodide.js"

const ENGINE = new URL("engine/", import.meta.url).href

// The shares of the progress bar: downloading, and what is done after starting Python, unpacking and importing.
const DOWNLOAD = {share: 0.5, bytes: 22e6}
const AFTER = {start: 0.6, unpack: 0.7, import: 0.9}

let progress = 0

function report(share) {
  if (share < progress + 0.01) return
  progress = share
  postMessage({progress})
}

/** Count the bytes of everything that is fetched, also by Pyodide, which has no option for this. */
function watchDownloads() {
  const plainFetch = globalThis.fetch
  let bytes = 0
  const write = chunk => report(DOWNLOAD.share * Math.min(1, (bytes += chunk.length) / DOWNLOAD.bytes))
  globalThis.fetch = async (...request) => {
    const response = await plainFetch(...request)
    response.clone().body?.pipeTo(new WritableStream({write})).catch(() => {}) // the caller sees the same error
    return response
  }
}

async function load() {
  watchDownloads()
  const packages = fetch(`${ENGINE}packages.zip`).then(response => response.arrayBuffer())
  const pyodide = await loadPyodide({indexURL: ENGINE, createPyodideModule})
  const archive = await packages
  report(AFTER.start)
  pyodide.unpackArchive(archive, "zip", {extractDir: pyodide.runPython("import site; site.getsitepackages()[0]")})
  report(AFTER.unpack)
  pyodide.runPython("import sys; sys.dont_write_bytecode = True")
  pyodide.pyimport("gossim.base.process.gc_control").reduce_gc_frequency()
  const {respond} = pyodide.pyimport("gossim.interactive.browser")
  report(AFTER.import)
  return respond
}

const loaded = load()

onmessage = async ({data: {definition, request, code, isWarmUp}}) => {
  try {
    const respond = await loaded
    postMessage({answer: respond(definition, JSON.stringify(request), code ?? undefined), isWarmUp})
  } catch (error) {
    postMessage({failure: String(error.message ?? error).slice(-600)})
  }
}
