// Scrolls a failure's diagram where the window is too narrow for it.

/** The width of the rows' names, in the diagram's units. */
const NAMES_WIDTH = 68;

/** Brings each diagram's cause into view, and keeps the names of its rows at the left edge. */
export function followDiagrams(sections: HTMLElement): void {
  for (const diagram of sections.querySelectorAll<SVGSVGElement>("figure svg")) {
    const frame = diagram.parentElement;
    if (!frame) continue;
    frame.onscroll = () => {
      const unitsPerPixel = diagram.viewBox.baseVal.width / diagram.clientWidth;
      const scrolled = frame.scrollLeft * unitsPerPixel;
      diagram.style.setProperty("--scrolled", `${scrolled}px`);
      diagram.style.setProperty("--covered", `${scrolled > 0 ? scrolled + NAMES_WIDTH : 0}px`);
    };
    const cause = diagram.querySelector(".decisive") ?? diagram.querySelector(".here");
    if (cause) frame.scrollLeft += middleOf(cause) - middleOf(frame);
  }
}

function middleOf(element: Element): number {
  const { left, width } = element.getBoundingClientRect();
  return left + width / 2;
}
