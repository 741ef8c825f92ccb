// Where the page gets its data: from the server of its files or, as a single document, from itself and from a notebook.

import {byId} from "./dom.js"

const embedded = JSON.parse(byId("embedded")?.textContent ?? "null")

/** Whether the page is a single document. It then has no address that could be shared, and no browser engine. */
export const isEmbedded = embedded !== null

export const catalogue = embedded?.catalogue ?? (await (await fetch("catalogue.json")).json())

/** The engine of `gossim lab`. `path` is `preview`, `run` or `more`, by the length of the trace. It never gets code. */
export const askLab = (path, request) => (isEmbedded ? askNotebook(path, request) : askServer(path, request))

/** The stored answer to a request with this code, or null. */
export async function storedAnswer(request, code) {
  const key = keyOf(request, code)
  const number = catalogue.stored.findIndex(each => keyOf(each.request, each.code) === key)
  if (number < 0) return null
  if (isEmbedded) return embedded.answers[number] ?? askNotebook("stored", number)
  const response = await fetch(`stored/${number}.json`).catch(() => null)
  return response?.ok ? response.json() : null
}

function keyOf({lesson, arm, seed, values, clicks}, code) {
  const usual = catalogue.lessons.find(each => each.name === lesson)
  const acts = clicks.map(({kind, workers, from_s, until_s}) => [kind, workers, from_s, until_s])
  return JSON.stringify([lesson, arm ?? usual.arms[0].name, seed ?? usual.seed, Object.entries(values).sort(), acts, code])
}

let latest = null

/** Hang up on the previous request of this page, at which the server ends its run. */
async function askServer(path, request) {
  latest?.abort()
  latest = new AbortController()
  try {
    const options = {method: "POST", headers: {"Content-Type": "application/json"}, body: JSON.stringify(request)}
    return await (await fetch(path, {...options, signal: latest.signal})).json()
  } catch {
    return {error: {message: "The server does not answer. Is gossim lab still running?"}}
  }
}

/** The widget around the page passes the request to the kernel, and replies on the port. */
function askNotebook(path, request) {
  const {port1, port2} = new MessageChannel()
  parent.postMessage({path, request}, "*", [port2])
  return new Promise(resolve => (port1.onmessage = ({data}) => resolve(JSON.parse(data))))
}
