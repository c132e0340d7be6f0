// The tour's card, placed beside the element that it describes. It does not take focus or block input.

import { useEffect, useState } from "preact/hooks";
import { narrow } from "../state/preferences";
import { endTour, nextStep, tourStep } from "./state";
import { type Step, steps } from "./steps";

const WIDE = 280;
const GAP = 14;
/** Height of the graph's toolbar. */
const TOOLS = 46;
/** Height of the timeline. */
const STRIP = 96;
/** How often the card is repositioned, because the layout changes during the tour. */
const POLL_INTERVAL_MS = 250;

interface Place {
  ring: { left: number; top: number; width: number; height: number } | null;
  card: { left: number; top: number | null; bottom: number | null };
}

/** Positions the highlight and card for a tour step. Without room or an element, the card is in a corner. */
function placeOf(step: Step): Place {
  const corner = { left: innerWidth - WIDE - GAP, top: null, bottom: STRIP + GAP };
  const target = step.at
    .map((selector) => document.querySelector(selector))
    .find((found) => found !== null && found.getClientRects().length > 0);
  if (!target) return { ring: null, card: corner };
  const box = target.getBoundingClientRect();
  const ring = { left: box.left, top: box.top, width: box.width, height: box.height };
  if (narrow.peek()) return { ring, card: corner };
  const within = (left: number) => Math.max(8, Math.min(innerWidth - WIDE - 8, left));
  if (step.side === "above") {
    const left = within(box.left + box.width / 2 - WIDE / 2);
    return { ring, card: { left, top: null, bottom: innerHeight - box.top + GAP } };
  }
  if (step.side === "inside") {
    const left = within(box.right - WIDE - GAP);
    return { ring, card: { left, top: box.top + TOOLS, bottom: null } };
  }
  const right = step.side === "right";
  const left = within(right ? box.right + GAP : box.left - WIDE - GAP);
  const low = box.top > innerHeight * 0.6;
  return {
    ring,
    card: low
      ? { left, top: null, bottom: Math.max(8, innerHeight - box.bottom) }
      : { left, top: Math.max(52, box.top), bottom: null },
  };
}

export function Tour() {
  const at = tourStep.value;
  const step = at === null ? undefined : steps.value[at];
  const [place, setPlace] = useState<Place | null>(null);
  useEffect(() => {
    if (!step) return;
    const updatePlace = () => {
      const now = placeOf(step);
      setPlace((before) => (JSON.stringify(before) === JSON.stringify(now) ? before : now));
    };
    updatePlace();
    const timer = setInterval(updatePlace, POLL_INTERVAL_MS);
    addEventListener("resize", updatePlace);
    return () => {
      clearInterval(timer);
      removeEventListener("resize", updatePlace);
    };
  }, [step]);
  if (!step || at === null || !place) return null;
  const { ring, card } = place;
  const px = (value: number | null) => (value === null ? "auto" : `${value}px`);
  return (
    <>
      {ring && (
        <i
          class="tour-ring"
          style={{
            left: px(ring.left - 5),
            top: px(ring.top - 5),
            width: px(ring.width + 10),
            height: px(ring.height + 10),
          }}
        />
      )}
      <section
        class="tour"
        aria-label="Tour"
        aria-live="polite"
        data-testid="tour"
        data-step={at + 1}
        style={{ left: px(card.left), top: px(card.top), bottom: px(card.bottom) }}
      >
        <p class="quiet number">
          {at + 1} of {steps.value.length}
        </p>
        <h2>{step.title}</h2>
        <p>{step.text}</p>
        <div class="tour-buttons">
          <button type="button" class="plain" data-testid="tour-end" onClick={endTour}>
            {at + 1 < steps.value.length ? "Skip the tour" : "Close"}
          </button>
          {at + 1 < steps.value.length && !step.waits && (
            <button type="button" class="act" data-testid="tour-next" onClick={nextStep}>
              Next
            </button>
          )}
        </div>
      </section>
    </>
  );
}
