// The editor for the code of one worker. Its library comes with the browser's engine; without it, the code is read-only.

import {byId, html, rebuild, set, setText} from "./dom.js"
import {catalogue} from "./host.js"

const LIBRARY = "engine/editor/"
const MODULES = ["index.js", "extensions/commands/index.js", "languages/python.js", "prism/languages/python.js"]

export class Editor {
  #library = null
  #isLoading = false
  #drafts = new Drafts()
  #place = null
  #starter = ""
  #wrongLine = null

  /** `actions` has `run(code)`, `useBuiltIn()` and `opened()`. */
  constructor(actions) {
    this.actions = actions
    set(byId("toggle-editor"), {onclick: () => this.setOpen(byId("editor").hidden)})
    set(byId("run-code"), {onclick: () => this.#run()})
    set(byId("reset-code"), {onclick: actions.useBuiltIn})
    set(byId("restore-code"), {onclick: () => this.#restore()})
    const entries = catalogue.methods.flatMap(({call, summary}) => [html("dt", {}, call), html("dd", {}, summary)])
    rebuild(byId("methods").querySelector("dl"), ...entries)
  }

  setOpen(isOpen) {
    byId("editor").hidden = !isOpen
    set(byId("toggle-editor"), {"aria-expanded": isOpen})
    if (!isOpen) return
    this.actions.opened()
    this.#scrollToEnd()
    if (catalogue.has_browser_engine && !this.#isLoading) this.#load()
  }

  /** Show the code of a `place` in the lessons: `linked` code, or else what was typed there, or else the `starter`. */
  visit(place, starter, linked = null) {
    this.#place = place
    this.#starter = starter
    const isOwn = linked === null || linked === this.#drafts.get(`${place}, last run`) // more may have been typed since
    this.show((isOwn ? this.#drafts.get(place) : null) ?? linked ?? starter)
  }

  /** Show code. What was typed stays stored until the student types again. */
  show(code) {
    if (this.#library) this.#library.setOptions({value: code})
    else byId("code").value = code
    this.#mark(null)
    this.#scrollToEnd()
  }

  /** Show a `notice` above the code, and say whether code can run and whether the page shows its run. */
  showState({notice, canRun, isRunning}) {
    byId("editor-notice").hidden = !notice
    setText(byId("editor-notice"), notice ?? "")
    byId("run-code").disabled = !canRun
    setText(byId("code-state"), isRunning ? "Showing your code" : "Showing the built-in algorithm")
  }

  /** Show what the code has printed, or its error. */
  showOutput({error, printed}) {
    const output = byId("output")
    const problem = error && (error.line ? `Line ${error.line}: ${error.message}` : error.message)
    output.textContent = [problem, printed].filter(Boolean).join("\n")
    output.hidden = !output.textContent
    output.classList.toggle("wrong", Boolean(error))
    this.#mark(error?.line)
  }

  async #load() {
    this.#isLoading = true
    const address = name => new URL(LIBRARY + name, document.baseURI)
    document.head.append(html("link", {rel: "stylesheet", href: address("layout.css")}))
    const [{createEditor}, commands] = await Promise.all(MODULES.map(name => import(address(name))))
    // Tab leaves the editor, as everywhere else on the page.
    const {Tab, "8+Tab": shiftTab, ...keymap} = commands.defaultKeymap
    keymap["Mod+Enter"] = () => byId("run-code").click() ?? true
    const plain = byId("code")
    const options = {language: "python", value: plain.value, tabSize: 4}
    this.#library = createEditor(plain.parentElement, options, commands.editorCommands(keymap), commands.editHistory())
    plain.remove()
    set(this.#library.textarea, {id: "code", "aria-label": plain.ariaLabel, oninput: () => this.#onInput()})
    this.#scrollToEnd()
  }

  #onInput() {
    this.#drafts.set(this.#place, byId("code").value)
    this.#mark(null)
  }

  #run() {
    this.#drafts.set(`${this.#place}, last run`, byId("code").value)
    this.actions.run(byId("code").value)
  }

  #restore() {
    this.#drafts.set(this.#place, this.#starter)
    this.show(this.#starter)
  }

  /** The loop is at the end of the code. */
  #scrollToEnd() {
    const box = this.#library?.container ?? byId("code")
    box.scrollTop = box.scrollHeight
  }

  #mark(line) {
    this.#wrongLine?.classList.remove("wrong")
    this.#wrongLine = line ? this.#library?.lines[line] : null
    this.#wrongLine?.classList.add("wrong")
    this.#wrongLine?.scrollIntoView({block: "nearest"})
  }
}

/** What was typed, by place. It survives a reload if the browser lets the page store it. */
class Drafts {
  #texts = new Map()

  get(place) {
    try {
      return this.#texts.get(place) ?? localStorage.getItem(`gossim ${place}`)
    } catch {
      return null
    }
  }

  set(place, text) {
    this.#texts.set(place, text)
    try {
      localStorage.setItem(`gossim ${place}`, text)
    } catch {
      // The text stays until the page is closed.
    }
  }
}
