// Makes a double click count once. Its second click would start another run or job, or hit the
// button that has taken the first one's place.

const STARTING_CONTROLS = ".primary, .act, .entry, .dialog";

export function ignoreSecondClicks(): void {
  const ignore = (event: MouseEvent) => {
    const { target } = event;
    if (event.detail < 2 || !(target instanceof Element) || target.closest("input, label")) return;
    if (!target.closest(STARTING_CONTROLS)) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener("click", ignore, { capture: true });
}
