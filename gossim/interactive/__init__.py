"""The playground: one page that shows each event of a run, and the engine that answers the page's requests.

The page in `page/` sends a `request`. `engine` turns it into a scenario (`controls`, `experiment`), and returns the
trace of its run (`trace`, `scene`). The engine runs in the browser (`browser`, `bundle`), or in this process
(`local_engine`), behind `gossim lab` (`server`) or a `notebook`'s `widget`. `python -m gossim.interactive` builds the
static `site`.
"""
