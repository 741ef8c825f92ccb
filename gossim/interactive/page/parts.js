// Show only the parts of the page that a question needs, and highlight those that are new.
// An element names its parts in `data-part`. The part of a control is its key.

import {byId} from "./dom.js"

const CHARTS = ["values", "plane", "timeline", "distance", "measure"]

/** The keys of the controls that a question, or a lesson without questions, asks the student to use. */
const controlsOf = step => [...Object.keys(step.change?.values ?? {}), ...(step.explore ?? [])]

const partsOf = step => [...(step.shows ?? []), ...(step.start?.editor ? ["editor"] : []), ...controlsOf(step)]

export class Parts {
  #shown = []
  #new = []
  #asked = []
  #isGuided = true

  /** `onSwitch` is called when the user shows or hides everything else. */
  constructor(lessons, onSwitch) {
    this.questions = lessons.flatMap(lesson => lesson.questions)
    byId("everything").addEventListener("change", onSwitch)
  }

  get isSwitchedOn() {
    return byId("everything").checked
  }

  set isSwitchedOn(isOn) {
    byId("everything").checked = isOn
  }

  get showsEverything() {
    return !this.#isGuided || this.isSwitchedOn
  }

  /** Start with the parts of a question. The user's own scenario has all parts. */
  begin(lesson, index) {
    const question = lesson.questions[index]
    const earlier = this.questions.slice(0, this.questions.indexOf(question)).flatMap(partsOf)
    this.subject = lesson.subject
    this.#isGuided = Boolean(question ?? lesson.explore)
    this.#shown = partsOf(question ?? lesson)
    this.#new = question ? question.shows.filter(part => part !== "cluster" && !earlier.includes(part)) : []
    this.#asked = question ? controlsOf(question) : []
    byId("switch").hidden = !this.#isGuided || !question
    byId("reset").hidden = Boolean(lesson.text)
    document.querySelector("main").classList.toggle("opening", Boolean(lesson.text))
    document.querySelector("main").classList.toggle("own", !this.#isGuided)
  }

  /** Keep the controls of everything in which a state differs from `start`, so that no setting is hidden. */
  reveal(state, start) {
    const keys = Object.keys(state.values).filter(key => state.values[key] !== start.values[key])
    const others = ["arm", "seed"].filter(key => state[key] !== start[key])
    this.#shown.push(...[...keys, ...others].filter(key => !this.#shown.includes(key)))
  }

  /** Update the page. While the task `isDue`, its controls are highlighted. */
  arrange(isDue) {
    const main = document.querySelector("main")
    const isRace = this.subject === "race"
    const showsAll = this.showsEverything && !main.classList.contains("opening")
    for (const element of document.querySelectorAll("[data-part]")) {
      const parts = element.dataset.part.split(" ")
      const place = this.#shown.findIndex(part => parts.includes(part))
      const isAvailable = showsAll && (!isRace || element.matches(".control"))
      const isNew = !element.matches(".card, #time .row *") && parts.some(part => this.#new.includes(part))
      element.classList.toggle("spare", place < 0 && !isAvailable)
      element.classList.toggle("new", isNew || (isDue && this.#asked.includes(parts[0])))
      element.style.setProperty("--place", place < 0 ? this.#shown.length : place)
    }
    byId("race").hidden = !isRace
    main.classList.toggle("guided", !showsAll)
    const hasCharts = showsAll || this.#shown.some(part => CHARTS.includes(part))
    main.dataset.subject = isRace || hasCharts ? this.subject : "cluster alone"
  }
}
