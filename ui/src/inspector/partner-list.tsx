// Lists the peers with which the selected peer exchanged the most messages.

import { measuredBytes } from "../model/message-metrics";
import type { RunModel } from "../model/run";
import { updateRoute } from "../state/route";
import { exact } from "../text/format";
import type { Partner } from "./partners";

const SHOWN = 6;

interface Props {
  title: string;
  list: Partner[];
  model: RunModel;
  /** Returns the link to select for a partner, as [from, to]. */
  link: (partner: number) => [number, number];
}

export function Partners({ title, list, model, link }: Props) {
  if (list.length === 0) return null;
  const most = list[0]?.count ?? 1;
  const count = list.reduce((sum, p) => sum + p.count, 0);
  const size = list.reduce((sum, p) => sum + p.bytes, 0);
  return (
    <section class="partners">
      <h3>
        {title} {list.length === 1 ? "1 peer" : `${exact(list.length)} peers`}
        <span class="number quiet">
          {exact(count)} · {measuredBytes(model.present, size)}
        </span>
      </h3>
      <ul>
        {list.slice(0, SHOWN).map((partner) => (
          <li key={partner.peer} title={partner.lost ? `${exact(partner.lost)} lost` : undefined}>
            <button
              type="button"
              class="row-button number"
              onClick={() => updateRoute({ peer: partner.peer })}
            >
              {model.peers.label(partner.peer)}
            </button>
            <i class="tally" style={{ transform: `scaleX(${partner.count / most})` }} />
            <button
              type="button"
              class="row-button number"
              title="Inspect this link"
              onClick={() => updateRoute({ link: link(partner.peer) })}
            >
              {exact(partner.count)}
            </button>
          </li>
        ))}
      </ul>
      {list.length > SHOWN && <p class="quiet">and {exact(list.length - SHOWN)} more</p>}
    </section>
  );
}
