// One event in words and numbers: who merges what, and how x and α change.

import {isDuring} from "./clicks.js"
import {byId, html} from "./dom.js"
import {list, number, vector} from "./format.js"

const FEWEST_TERMS = 3
const MOST_TERMS = 9
const ROUNDING = 1e-9

const WORKER_HINT = "Click a worker to slow it, again to stop it, and again to restart it."
const KEY = "Dots are messages, a dotted ring means waiting, and the previous run is grey. Step shows one event."

let shown = null

/** Describe event number `count`, after which a run is paused, or show hints if it is 0. Say what holds the run up. */
export function showStory(replay, position, count, clicks) {
  const stall = stallText(replay, position)
  const hints = count ? [] : [clickHint(replay, position.time, clicks), KEY]
  const content = JSON.stringify([count, stall, hints])
  if (shown?.replay === replay && shown.content === content) return
  shown = {replay, content}

  const story = byId("story")
  const stallLines = stall ? [html("p", {class: "line stall"}, stall)] : []
  if (!count) return story.replaceChildren(...stallLines, ...hints.map(hint => html("p", {class: "line"}, hint)))
  for (let most = MOST_TERMS; most >= FEWEST_TERMS; most--) {
    story.replaceChildren(...stallLines, ...paragraphs(replay, count, most))
    if (story.scrollHeight <= story.clientHeight) break
  }
}

/** Offer only the clicks that work at a time. */
function clickHint({trace}, time, clicks) {
  const hints = [WORKER_HINT]
  if (trace.links.some(link => link[1] < trace.workers)) hints.push("Click a link to cut it.")
  if (clicks.some(click => click.kind === "cut" && isDuring(click, time))) hints.push("Click a cut link to repair it.")
  return hints.join(" ")
}

function stallText(replay, {time, count}) {
  const now = obstacles(replay, time)
  if (now.length) return `All are waiting for ${list(now)}.`
  const {events, end_s, is_complete} = replay.trace
  const atEnd = is_complete && count === events.length ? obstacles(replay, end_s) : []
  return atEnd.length ? `No event follows: all will wait for ${list(atEnd)}.` : null
}

function obstacles(replay, time) {
  const {workers, links} = replay.obstaclesAt(time)
  return [...workers.map(worker => `worker ${worker}`), ...links.map(link => `the link ${link.join("–")}`)]
}

/** `most` limits the terms in the formula of x. */
function paragraphs(replay, count, most) {
  const event = replay.trace.events[count - 1]
  const [sent, merged, lost] = ["sent", "merged", "lost"].map(kind =>
    (event[kind] ?? []).map(each => replay.messages[each]),
  )
  const change = event.nodes[0]
  const node = change?.node ?? merged[0]?.receiver ?? sent[0]?.sender
  const received = merged.filter(message => message.receiver === node)
  const given = sent.filter(message => message.sender === node)
  const sentences = [
    node !== undefined && deeds(replay, node, change, received, given),
    event.nodes.length > 1 && `Also changed: ${list(event.nodes.slice(1).map(other => other.node))}.`,
    lost.length && `Lost: ${list(lost.map(message => `${message.sender} → ${message.receiver}`))}.`,
  ]
  const before = change && replay.stateOf(node, count - 1)
  const lostAlpha = lost.reduce((sum, message) => sum + message.alpha, 0)
  return [
    html("p", {}, sentences.filter(Boolean).join(" ")),
    change && change.alpha !== null && weightLine(change, before, received, given),
    lostAlpha > 0 && html("p", {class: "formula wrong"}, `α = ${number(lostAlpha)} is lost`),
    change && valueLine(change, before, most),
  ].filter(Boolean)
}

function deeds({trace}, node, change, received, given) {
  const name = each => (each >= trace.workers ? "the server" : each)
  const isStep = change?.terms?.some(term => term.gradient)
  if (change?.donor !== undefined)
    return `Worker ${node} fetches x from ${name(change.donor)}${isStep ? ", and applies the mean gradient" : ""}.`
  const steps = isStep && "takes a step"
  const merges =
    received.length &&
    `merges ${received.length > 1 ? "messages" : "a message"} from ${list(received.map(message => name(message.sender)))}`
  const sends = given.length && `sends to ${list(given.map(message => name(message.receiver)))}`
  const sendsEarlierX = change && given[0]?.x.some((value, index) => value !== change.x[index])
  const phrases = (sendsEarlierX ? [steps, sends, merges] : [steps, merges, sends]).filter(Boolean)
  return `${node >= trace.workers ? "The server" : `Worker ${node}`} ${phrases.length ? list(phrases) : "is updated"}.`
}

function valueLine({x, terms}, before, most) {
  if (!x.length || (!terms && x.every((value, index) => value === before.x[index]))) return null
  if (!terms?.length) return html("p", {class: "formula line"}, `x: ${vector(before.x)} → ${vector(x)}`)
  const texts = terms.map(({factor, x: value}, index) => {
    const sign = factor < 0 ? "− " : index ? "+ " : ""
    const operand = value.length === 1 && value[0] < 0 ? `(${vector(value)})` : vector(value)
    return Math.abs(factor) === 1 ? sign + operand : `${sign}${number(Math.abs(factor))} × ${operand}`
  })
  const fitting = texts.length > most ? [...texts.slice(0, most - 1), "+ …", texts.at(-1)] : texts // a gradient is last
  return html("p", {class: "formula line"}, `x ← ${fitting.join(" ")} = ${vector(x)}`)
}

function weightLine({alpha}, before, received, given) {
  const [plus, minus] = [received, given].map(messages => messages.reduce((sum, message) => sum + message.alpha, 0))
  if (!plus && !minus)
    return alpha === before.alpha
      ? null
      : html("p", {class: "formula"}, `α: ${number(before.alpha)} → ${number(alpha)}`)
  const expected = before.alpha - minus + plus
  const sum = [number(before.alpha), minus && `− ${number(minus)}`, plus && `+ ${number(plus)}`]
    .filter(Boolean)
    .join(" ")
  if (Math.abs(alpha - expected) <= ROUNDING * (before.alpha + plus))
    return html("p", {class: "formula"}, `α ← ${sum} = ${number(alpha)}`)
  return html("p", {class: "formula wrong"}, `α ← ${number(alpha)}, not ${sum} = ${number(expected)}`)
}
