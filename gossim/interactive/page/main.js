// Connect the parts of the page: every action changes the state, and every state is run and shown.

import {afterClick, hasLater} from "./clicks.js"
import {Controls} from "./controls.js"
import {byId, html, rebuild, set, setText} from "./dom.js"
import {Editor} from "./editor.js"
import {showExport} from "./export.js"
import {catalogue, isEmbedded} from "./host.js"
import {showLesson} from "./lesson.js"
import {Parts} from "./parts.js"
import {Runner} from "./runner.js"
import {Stage} from "./stage.js"
import {identityOf, readLink, requestOf, startOf, writeLink} from "./state.js"
import {missingFrom} from "./task.js"

const FROM_LINK = "This code came with the link, and has not run. Read it before you run it."
const NO_ENGINE = isEmbedded
  ? "Code does not run on this page. Edit it in gossim lab, or in a published playground."
  : "Code runs only in the browser's engine. To download it, run “python -m gossim.interactive”, which needs npm, " +
    "and start gossim lab again."
const NEEDS_TORCH =
  "The browser's engine runs only plain averaging and quadratics, in float64. Edit an algorithm in one of the lessons."
const OVER = "The run is over. Move the time cursor back, and click again."
const PARTLY_COMPUTED = "The run has been computed only up to here. Press “Compute more of it”, and click again."
const STILL_RUNNING = "The rest of the run is still being computed. Click again in a moment."
const REPLACES_LATER = "This click replaces the later ones on the same worker or link."
const CHANGES_PAST =
  "This click is left out, because it would change events that were already shown: with it, the whole run has to be " +
  "simulated in another way. Move the time cursor to 0 s, and click again."

// An arm's options for these controls are multiples of its own value, so they do not carry over to another arm.
const RELATIVE_CONTROLS = ["rate", "bandwidth", "duration"]

const {lessons} = catalogue
const main = document.querySelector("main")
const runner = new Runner(catalogue)
const stage = new Stage(click, onRest, explainIfShown)
const parts = new Parts(lessons, onSwitch)
const controls = new Controls({setArm, setValue, setSeed: seed => change({seed})})
const editor = new Editor({
  run: runCode,
  useBuiltIn,
  opened: () => currentLesson().definition && runner.browser?.start(),
})

let state
let progress
let approvedCode = null // code runs only if the user has chosen to run exactly this text
let shown = null // the last answer with a trace, its code, and the identity of its state
let notes = []
let canContinue = false
let beforeClick = null // while the run of a click is awaited, the clicks of the run that is shown
let aboutClick = null // the `time` of the last click, and a function that returns the `text` of its notice, or null
let linkedCursor = null // the moment that the opened link names
let isExtended = false // whether the run gets the longest real time

const currentLesson = () => lessons.find(lesson => lesson.name === state.lesson)
const runningCode = () => (state.code === approvedCode ? state.code : null)
const isNarrow = () => getComputedStyle(main).display === "flex"
const fromStart = () => ({time: 0, isPlaying: !matchMedia("(prefers-reduced-motion: reduce)").matches})

const currentArm = () => currentLesson().arms.find(arm => arm.name === state.arm) ?? currentLesson().arms[0]
const starter = () => catalogue.starters[currentArm().starter]
const showCode = () => editor.visit([state.lesson, state.question, currentArm().name].join(" "), starter(), state.code)

/** Whether the task of the question is only to watch its first run, which must then wait for the prediction. */
function isOnlyToWatch() {
  const question = currentLesson().questions[state.question]
  return Boolean(question) && Object.keys(question.change).length === 0
}

/** Show a state. Only the state `before`, if one is given, is shown in grey. */
function enter(newState, cursor = fromStart(), problems = [], {view = null, before = null} = {}) {
  forgetClick()
  state = newState
  progress = {prediction: null, isDone: false, missing: null, isShowable: false}
  notes = problems
  shown = null
  const lesson = currentLesson()
  stage.begin(lesson, state.question)
  stage.charts.view = view
  parts.begin(lesson, state.question)
  showCode()
  editor.setOpen(state.code !== null || Boolean(lesson.questions[state.question]?.start?.editor))
  showTabs()
  main.classList.add("empty")
  const start = () => run(isOnlyToWatch() ? {...cursor, isPlaying: false} : cursor, problems)
  if (before && lesson.subject !== "race") runInGrey(before, start)
  else start()
  if (lesson.questions.length && !runner.hasServer) runner.browser?.start() // for a student who leaves the stored runs
}

function runInGrey(before, then) {
  runner.run({lesson: currentLesson(), requests: [requestOf(before)], code: null, path: "run"}, ([{trace}]) => {
    if (trace?.probes.time_s.length) stage.setPrevious(trace, before)
    then()
  })
}

/** Go to the start of a question. The browser's button Back returns from there. */
function visit(lesson, question = 0) {
  const isElsewhere = lesson.name !== state.lesson || question !== state.question
  if (isElsewhere && !isEmbedded) history.pushState(null, "")
  enter(startOf(lesson, question))
}

/** Run a changed state, by default from its start. */
function change(changes, cursor = fromStart()) {
  forgetClick()
  state = {...state, ...changes}
  run(cursor)
}

function run(cursor, problems = []) {
  const lesson = currentLesson()
  const asked = {...state, code: runningCode()}
  const arms = lesson.subject === "race" ? lesson.arms.map(arm => arm.name) : [asked.arm]
  const requests = arms.map(arm => requestOf({...asked, arm}))
  progress.isShowable = false
  canContinue = false
  isExtended = Boolean(cursor.isExtended)
  updateLink(cursor)
  parts.reveal(state, startOf(lesson, state.question))
  const path = isExtended ? "more" : "run"
  let isFirst = true
  runner.run({lesson, requests, code: asked.code, mayPreview: cursor.time === 0 && !isExtended, path}, answers => {
    receive(answers, asked, isFirst && !cursor.follows ? cursor : continued(cursor), problems)
    isFirst = false
  })
  showPanels()
}

/** Compute more of a run that has ended for lack of real time. */
function more() {
  run({...stage.player.cursor, isPlaying: false, isExtended: true, follows: true})
}

function updateLink(cursor = stage.player.cursor) {
  const display = {showsEverything: parts.isSwitchedOn, view: stage.charts.view, before: stage.previousState}
  writeLink(state, cursor, {isExtended, ...display})
}

function onRest() {
  if (!beforeClick && stage.player.position.time !== aboutClick.time) tellAboutClick(() => null)
  updateLink()
}

/** The cursor with which a longer trace replaces a shorter one, which may have been played meanwhile. */
function continued(first) {
  const {cursor, end} = stage.player
  return {...cursor, isPlaying: cursor.isPlaying || (first.isPlaying && cursor.time >= end)}
}

/** Show the answers to a state: one, or in a race one for each arm. */
function receive(answers, asked, cursor, problems) {
  const answer = answers.find(each => each.error) ?? answers.find(each => !each.trace.is_complete) ?? answers[0]
  const {trace, error} = answer
  const lesson = currentLesson()
  const isRace = lesson.subject === "race"
  const question = lesson.questions[asked.question]
  const hasRun = Boolean(trace?.probes.time_s.length) && !(isRace && error)
  const mayContinue = Boolean(answer.can_continue) && !runner.isBusy && !isExtended
  if (mayContinue && cursor.time > trace.end_s) return run({...cursor, isExtended: true}, problems)
  if (beforeClick) {
    if (!hasRun) return refuseClick(`This click is left out. ${error?.message ?? ""}`)
    if (cursor.time > 0 && !stage.keepsPast(trace)) return refuseClick(CHANGES_PAST)
    cursor = {...cursor, isPlaying: stage.player.isPlaying}
  }
  canContinue = mayContinue
  notes = [...problems, ...(answer.notes ?? [])]
  byId("error").hidden = !error
  byId("error").textContent = error?.line ? `Line ${error.line} of the code: ${error.message}` : (error?.message ?? "")
  main.classList.toggle("stale", !hasRun)
  byId("export").disabled = !hasRun
  editor.showOutput(asked.code === null ? {} : answer)
  controls.show(lesson, asked, answer.controls ? answer : (shown?.answer ?? {seed: 0, controls: []}))
  if (hasRun) {
    shown = {answer, code: asked.code, identity: identityOf(asked)}
    main.classList.remove("empty")
    if (isRace) stage.loadRace(answers, cursor)
    else stage.load(trace, asked, cursor, !parts.showsEverything)
    updateLink()
  }
  beforeClick = null
  stage.player.release()
  const isJudged = Boolean(question && hasRun && !error)
  progress.missing = isJudged ? missingFrom(asked, answer, lesson) : null
  progress.isShowable = isJudged && !progress.missing && trace.is_complete
  showPanels()
  explainIfShown()
}

/** Give the answer once the run that it describes has played to its end. */
function explainIfShown() {
  const {position, end} = stage.player
  if (progress.isDone || !progress.isShowable || position.time < end) return
  progress.isDone = true
  if (isNarrow() && progress.prediction !== null) editor.setOpen(false) // it would push the result off the screen
  showPanels()
}

function showTabs() {
  const course = lessons.filter(lesson => lesson.questions.length)
  const tabs = lessons.map(lesson => {
    const attributes = {id: `tab-${lesson.name}`, "aria-current": lesson.name === state.lesson}
    const numbered = [`${course.indexOf(lesson) + 1} `, html("span", {}, lesson.tab)]
    const texts = course.includes(lesson) ? numbered : [lesson.tab]
    return html("button", {...attributes, title: lesson.title, onclick: () => visit(lesson)}, ...texts)
  })
  rebuild(byId("tabs"), ...tabs)
}

function showPanels() {
  const lesson = currentLesson()
  const following = lessons[lessons.indexOf(lesson) + 1]
  const open = question => visit(lesson, question)
  const hasMore = state.question + 1 < lesson.questions.length
  const goesOn = following?.questions.length || following?.summary
  const next = hasMore ? () => open(state.question + 1) : goesOn && (() => visit(following))
  showLesson(lesson, state.question, progress, notes, {open, predict, solve, skip, next, more: canContinue && more})
  parts.arrange(progress.prediction !== null && !progress.isDone && !progress.isShowable)
  const obstacle = !runner.browser ? NO_ENGINE : lesson.definition ? null : NEEDS_TORCH
  const notice = obstacle ?? (state.code === runningCode() ? null : FROM_LINK)
  editor.showState({notice, canRun: !obstacle, isRunning: runningCode() !== null})
  showAboutClick()
}

function onSwitch() {
  if (!parts.showsEverything) stage.charts.view = null
  updateLink()
  showPanels()
}

function predict(prediction) {
  const isFirst = progress.prediction === null
  progress.prediction = prediction
  showPanels()
  if (!isFirst) return
  scrollTo(0, byId("lesson").offsetTop - 4) // on a phone, the control and the result then fit below it
  if (isOnlyToWatch() && fromStart().isPlaying && !stage.player.isPlaying) stage.player.toggle()
}

function skip() {
  stage.player.seek(Infinity)
  updateLink()
}

/** Make the change that the current question asks for. */
function solve() {
  const lesson = currentLesson()
  const {change: wanted, one_seed: hasOneSeed} = lesson.questions[state.question]
  const {values, clicks = [], edit} = wanted
  state = {...startOf(lesson, state.question), seed: runner.browser && !hasOneSeed ? state.seed : null}
  if (!edit) return change({values: {...state.values, ...values}, clicks})
  const code = starter().replace(...edit)
  editor.setOpen(true)
  editor.show(code)
  runCode(code)
}

function setArm(arm) {
  const isShared = currentLesson().questions.length > 0 // the arms of a lesson have the same workers and rates
  const values = Object.fromEntries(
    Object.entries(state.values).filter(([key]) => isShared || !RELATIVE_CONTROLS.includes(key)),
  )
  change({arm, values, clicks: isShared ? state.clicks : [], code: null})
  showCode()
}

function setValue({key, default: usual}, value) {
  const values = {...state.values, [key]: value}
  const start = startOf(currentLesson(), state.question)
  if (value === usual && !(key in start.values)) delete values[key] // a link without the key means the start's value
  change({values, clicks: key === "workers" ? [] : state.clicks})
}

function reset() {
  progress.isDone = false
  change(startOf(currentLesson(), state.question))
  showCode()
}

function click(workers) {
  const wanted = currentLesson().questions[state.question]?.change.clicks ?? []
  const isTheTask = !progress.isDone && !state.clicks.length && wanted[0]?.workers.join() === workers.join()
  if (isTheTask && progress.prediction !== null) return change({clicks: wanted}) // later, it would have little effect

  const time = stage.clickTime
  if (reasonToIgnoreClick(time)) return tellAboutClick(() => reasonToIgnoreClick(time))
  const notice = hasLater(state.clicks, workers, time) ? REPLACES_LATER : null
  tellAboutClick(() => notice, time)

  beforeClick ??= {clicks: state.clicks, canContinue, isExtended, isShowable: progress.isShowable}
  stage.player.hold()
  state = {...state, clicks: afterClick(state.clicks, workers, time)}
  run({time, isPlaying: stage.player.isPlaying, isExtended})
}

/** Why a click at a time cannot be run now, or null. */
function reasonToIgnoreClick(time) {
  if (runner.isBusy && !beforeClick && !isShownRunAwaited()) return STILL_RUNNING
  if (time < stage.player.end) return null
  if (canContinue) return PARTLY_COMPUTED
  return runner.isBusy ? STILL_RUNNING : OVER
}

/** Whether the answer that is awaited only continues the run that is shown. */
const isShownRunAwaited = () => shown?.identity === identityOf({...state, code: runningCode()})

/** Go on with the run that is shown, without the clicks whose run has just arrived. */
function refuseClick(reason) {
  state = {...state, clicks: beforeClick.clicks}
  canContinue = beforeClick.canContinue
  isExtended = beforeClick.isExtended
  progress.isShowable = beforeClick.isShowable
  beforeClick = null
  stage.player.release()
  tellAboutClick(() => reason)
  updateLink()
  showPanels()
}

function forgetClick() {
  beforeClick = null
  stage.player.release(true)
  tellAboutClick(() => null)
}

/** Show what the function `text` returns, again whenever the state changes, until the cursor is left at another time. */
function tellAboutClick(text, time = stage.player.position.time) {
  aboutClick = {text, time}
  showAboutClick()
}

function showAboutClick() {
  const text = aboutClick.text()
  byId("about-click").hidden = text === null
  setText(byId("about-click"), text ?? "")
}

function runCode(code) {
  const isFromLink = code === state.code && code !== approvedCode
  approvedCode = code
  change({code}, isFromLink && linkedCursor ? linkedCursor : fromStart())
}

function useBuiltIn() {
  change({code: null})
}

function openLink() {
  const {state: linked, cursor, showsEverything, problems, ...display} = readLink(lessons)
  parts.isSwitchedOn = showsEverything
  approvedCode = null
  linkedCursor = cursor
  enter(linked, cursor ?? fromStart(), problems, display)
}

set(byId("reset"), {onclick: reset})
set(byId("export"), {onclick: () => shown && showExport(shown.answer, shown.code)})
addEventListener("hashchange", openLink)
addEventListener("keydown", event => {
  if (event.target.closest("#seed, select, textarea, dialog") || event.ctrlKey || event.metaKey || event.altKey) return
  const act = {k: () => stage.player.toggle(), ",": () => stage.player.step(-1), ".": () => stage.player.step(1)}[
    event.key
  ]
  act?.()
})
openLink()
