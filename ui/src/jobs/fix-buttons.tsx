// The buttons that verify and pack a saved failure.

import type { Experiment, Value } from "../api/types";
import { startJob } from "./start";

export function FixButtons({ of, values }: { of: Experiment; values: Record<string, Value> }) {
  const experiment = of.name;
  return (
    <>
      <button
        type="button"
        class="act"
        data-testid="verify"
        title="Check that this failure is fixed, also with other timing"
        onClick={() => void startJob("verify", { experiment, values })}
      >
        Verify a fix
      </button>
      {of.hosts && (
        <button
          type="button"
          class="act"
          data-testid="pack"
          title="Write one file with which another machine replays this failure"
          onClick={() => void startJob("pack", { experiment, values: {} })}
        >
          Pack
        </button>
      )}
    </>
  );
}
