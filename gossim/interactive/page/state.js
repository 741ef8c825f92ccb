// The state of the page, and its form in the fragment of the URL.

import {isEmbedded} from "./host.js"

const OWN_KEYS = ["lesson", "question", "arm", "seed", "click", "code", "t", "everything", "view", "before"]

const CLICK = /^(slow|stop|cut)_(\d+(?:-\d+)?)_([\d.]+)(?:_([\d.]+))?$/

// A paused cursor: its time, the count of events if more happen at that time, and whether more of the run was computed.
const CURSOR = /^([\d.e+-]+)(?:_(\d+))?(_more)?$/

const startsOf = lesson => lesson.questions.map(question => question.start)

/** The state in which a lesson's question starts. */
export function startOf(lesson, question = 0) {
  const {arm = null, values = {}} = startsOf(lesson)[question] ?? {}
  return {lesson: lesson.name, question, arm, seed: null, values: {...values}, clicks: [], code: null}
}

/** The part of a state that an engine needs. */
export const requestOf = ({lesson, arm, seed, values, clicks}) => ({lesson, arm, seed, values, clicks})

/** A text that is the same for two states if one's run is the beginning of the other's. */
export const identityOf = state => JSON.stringify({...state, values: {...state.values, duration: undefined}})

/**
 * Read a state and its display from the URL: a cursor, the switch "Show everything", the view of the first chart, and
 * the state of the run in grey. What the URL leaves out is null, or as at the start of its question.
 */
export function readLink(lessons) {
  const link = new URLSearchParams(location.hash.slice(1))
  const {state, problems} = parseState(link, lessons)
  let before = link.has("before") ? parseState(new URLSearchParams(link.get("before")), lessons).state : null
  if (before?.lesson !== state.lesson || before.code !== null) before = null
  const cursor = parseCursor(link.get("t"))
  return {state, cursor, showsEverything: link.get("everything") === "1", view: link.get("view"), before, problems}
}

function parseState(link, lessons) {
  const lesson = lessons.find(each => each.name === link.get("lesson")) ?? lessons[0]
  const question = Number(link.get("question") ?? 1) - 1
  const start = startOf(lesson, question in startsOf(lesson) ? question : 0)
  const problems = []
  if (link.has("lesson") && link.get("lesson") !== lesson.name) {
    problems.push(`The link names an unknown lesson, “${link.get("lesson").slice(0, 40)}”.`)
  }
  const clicks = link.getAll("click").map(parseClick)
  if (clicks.includes(null)) problems.push("A click in the link cannot be read, and is left out.")
  const seed = link.get("seed")
  const state = {
    ...start,
    arm: link.get("arm") ?? start.arm,
    seed: /^\d{1,15}$/.test(seed) ? Number(seed) : seed,
    values: {...start.values, ...Object.fromEntries([...link].filter(([key]) => !OWN_KEYS.includes(key)))},
    clicks: clicks.filter(Boolean),
    code: link.get("code"),
  }
  return {state, problems}
}

/** Write a state and its display to the URL. It has the cursor only while the run is paused. */
export function writeLink(state, {time, count, isPlaying}, {isExtended, showsEverything, view, before}) {
  if (isEmbedded) return
  const link = linkOf(state)
  const moment = count === undefined ? time : `${time}_${count}`
  if (!isPlaying) link.set("t", isExtended ? `${moment}_more` : moment)
  if (showsEverything) link.set("everything", 1)
  if (view) link.set("view", view)
  if (before?.code === null) link.set("before", linkOf(before)) // code never runs without a click
  if (state.code !== null) link.set("code", state.code)
  history.replaceState(null, "", `#${link}`)
}

function linkOf(state) {
  const link = new URLSearchParams({lesson: state.lesson})
  if (state.question) link.set("question", state.question + 1)
  if (state.arm !== null) link.set("arm", state.arm)
  for (const [key, value] of Object.entries(state.values)) link.set(key, value)
  if (state.seed !== null) link.set("seed", state.seed)
  for (const {kind, workers, from_s, until_s} of state.clicks) {
    link.append("click", [kind, workers.join("-"), from_s, ...(until_s == null ? [] : [until_s])].join("_"))
  }
  return link
}

function parseCursor(text) {
  const [, time, count, more] = CURSOR.exec(text) ?? []
  if (!(Number(time) >= 0)) return null
  return {time: Number(time), count: count && Number(count), isPlaying: false, isExtended: Boolean(more)}
}

function parseClick(text) {
  const [, kind, workers, from, until] = CLICK.exec(text) ?? []
  if (!kind) return null
  return {kind, workers: workers.split("-").map(Number), from_s: Number(from), until_s: until ? Number(until) : null}
}
