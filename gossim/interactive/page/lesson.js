// The panel of a lesson. Each question asks for a prediction, sets a task, and then explains the result.

import {byId, html, rebuild} from "./dom.js"

const INTRODUCTION = [
  "This is one arm of the scenario, with one seed. Choose another arm or change a setting, and the previous run stays in grey.",
  "Pause, and step through the events to see each merge with its numbers.",
  "To draw conclusions, use gossim run, which runs all seeds.",
]

// Operands that are joined by operators, which must stay on one line.
const FORMULA = /([^\s(]+(?: [←=−+/] \S+)+)/

/**
 * Draw the panel. `progress` has the `prediction`, what is `missing` from the run, whether it only has to play to its
 * end (`isShowable`), and whether it has (`isDone`). `actions` has `open(question)`, `predict(choice)`, `solve()`,
 * `skip()`, `next()`, which is null after the last question, and `more()`, which is null unless the run can continue.
 */
export function showLesson(lesson, index, progress, notes, actions) {
  const pages = lesson.questions.map((_, each) => {
    const attributes = {
      id: `question-${each + 1}`,
      "aria-label": `Question ${each + 1}`,
      "aria-current": each === index,
    }
    return html("button", {...attributes, onclick: () => actions.open(each)}, String(each + 1))
  })
  const question = lesson.questions[index]
  rebuild(
    byId("lesson"),
    html(
      "div",
      {class: "lesson-head"},
      html("h2", {}, lesson.title),
      question && html("div", {class: "pages"}, ...pages),
    ),
    ...(question ? questionParts(question, progress, actions) : introduction(lesson, actions)),
    notes.length && html("div", {class: "notes"}, ...notes.map(note => html("p", {class: "notice"}, note))),
    actions.more && html("button", {id: "more", onclick: actions.more}, "Compute more of it"),
  )
}

function introduction({text, summary}, {next}) {
  if (!text) return (summary ?? INTRODUCTION).map(line => html("p", {}, ...withCommands(line)))
  return [html("p", {}, text), html("button", {id: "go-on", class: "primary", onclick: next}, "See how gossip works")]
}

const withCommands = text => text.split("`").map((part, index) => (index % 2 ? html("code", {}, part) : part))

const unbroken = text => text.split(FORMULA).map((part, index) => (index % 2 ? html("span", {class: "whole"}, part) : part))

function questionParts(question, {prediction, missing, isShowable, isDone}, actions) {
  const text = html("p", {}, ...unbroken(question.text))
  const task = (...parts) => html("div", {class: "task", role: "status"}, label("Try it"), ...unbroken(question.task), ...parts)
  if (prediction !== null && isDone) return [text, task(), answer(question, prediction, missing, actions)]
  const choices = question.choices.map((choice, each) => {
    const attributes = {id: `choice-${each + 1}`, "aria-pressed": each === prediction}
    return html("button", {...attributes, onclick: () => actions.predict(each)}, choice)
  })
  const hint = isShowable ? "Now watch the run to its end." : missing
  const shortcut = isShowable
    ? html("button", {id: "go-on", onclick: actions.skip}, "Skip to the end")
    : html("button", {id: "go-on", onclick: actions.solve}, "Do it for me")
  return [
    text,
    html(
      "div",
      {role: "group", "aria-label": "Your prediction"},
      label("Predict"),
      html("div", {class: prediction === null ? "choices" : "choices chosen"}, ...choices),
    ),
    prediction !== null && task(hint && html("p", {id: "missing", class: "soft"}, hint), shortcut),
  ]
}

function answer({choices, correct, answer: text}, prediction, missing, {next}) {
  const isRight = prediction === correct
  return html(
    "div",
    {class: isRight ? "answer right" : "answer", role: "status"},
    label(isRight ? "As you predicted" : `You predicted: ${choices[prediction]}`),
    html("strong", {}, choices[correct]),
    ...unbroken(text),
    missing && html("p", {class: "notice"}, "This explains the run of the task. The page now shows another run."),
    next && html("button", {id: "go-on", class: "primary", onclick: next}, "Next"),
  )
}

const label = text => html("span", {class: "label"}, text)
