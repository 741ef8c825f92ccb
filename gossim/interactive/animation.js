// An iframe that shows `model.page` and resizes to the height that the page reports.
export function render({model}) {
  const frame = document.createElement("iframe")
  frame.title = "Animation of the run"
  frame.style.cssText = "display: block; width: 100%; border: 0"
  const show = () => { frame.srcdoc = model.page }
  addEventListener("message", ({source, data}) => {
    if (source === frame.contentWindow) frame.style.height = `${data.animationHeight + 1}px`
  })
  model.on("page", show)
  show()
  return frame
}
