// A native range input with an accessible name for screen readers.
const PAUSE_MS = 150 // debounce: repeated key presses count as one change

export function render({ model }) {
  const box = document.createElement("div")
  box.innerHTML = `<label for="range"></label>: <output for="range"></output><input type="range" id="range" min="0" step="1">`
  const [label, shown, range] = box.children
  label.textContent = model.label
  range.max = model.labels.length - 1
  const updateOutput = () => {
    shown.value = model.labels[range.value]
    range.setAttribute("aria-valuetext", shown.value)
  }
  const syncFromModel = () => {
    range.value = model.index
    updateOutput()
  }
  let pause
  range.addEventListener("input", updateOutput)
  range.addEventListener("change", () => {
    clearTimeout(pause)
    pause = setTimeout(() => { model.index = range.valueAsNumber }, PAUSE_MS)
  })
  model.on("index", syncFromModel)
  syncFromModel()
  return box
}
