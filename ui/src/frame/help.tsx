// The help dialog: a glossary and the keyboard shortcuts.

import { signal } from "@preact/signals";
import { go } from "../state/route";
import { startTour } from "../tour/state";
import { Dialog } from "./dialog";

export const helpOpen = signal(false);

const KEYS: [string, [string, string][]][] = [
  [
    "Time",
    [
      ["Space", "play or pause"],
      ["← →", "one event back or forward"],
      ["Shift ← Shift →", "one second back or forward"],
      ["[ ]", "previous or next timeline marker"],
      ["Home End", "go to the start; go live or to the end"],
      ["- +", "play slower or faster"],
    ],
  ],
  [
    "Faults",
    [
      ["k", "crash the selected peers"],
      ["i", "isolate the selected peers"],
      ["p", "pause or resume them"],
      ["x", "cut the selected link"],
    ],
  ],
  [
    "In the graph",
    [
      ["click", "select a peer or a link; expand a group"],
      ["Ctrl click", "on a second peer: show the shortest path over observed links"],
      ["Shift drag", "select several peers with a lasso"],
      ["wheel", "zoom at the pointer; zoom in on a group to see its peers"],
    ],
  ],
  [
    "In the space-time diagram",
    [
      ["← → ↑ ↓", "move between events, once one is selected"],
      ["Enter", "select the event; press again to move the cursor to it"],
      ["n N", "next or previous search result"],
      ["+ -", "zoom in or out; Shift and the wheel change the row height"],
    ],
  ],
  [
    "Views",
    [
      ["1 2 3 4 5 6 7", "graph, space-time, states, metrics, targets, log, replicas"],
      ["8 9", "failure, hosts"],
      ["f", "zoom to fit"],
      ["/", "search"],
      ["Esc", "clear the selection"],
      ["Enter", "start the run (in the form)"],
      ["?", "open this help"],
    ],
  ],
];

export function Help() {
  const close = () => {
    helpOpen.value = false;
  };
  return (
    <Dialog open={helpOpen.value} close={close} title="Help" testid="help" wide>
      <dl class="facts">
        <dt>disc</dt>
        <dd>
          A peer. Its ring shows progress toward its targets, from red through amber to green. A
          tick means done, a dashed outline crashed, and two bars paused.
        </dd>
        <dt>link</dt>
        <dd>
          Messages flow from the wide end to the pointed end. Width is logarithmic in the message
          count, colour shows the message kind, and opacity halves with each second of run time.
        </dd>
        <dt>particle</dt>
        <dd>
          A message in flight, drawn as a moving dot. A lost message stops halfway and turns red.
        </dd>
        <dt>line, circle</dt>
        <dd>
          The neighbors that each peer reports. On a key ring, the blue arc is the range owned by
          the hovered or selected peer, and the amber arcs mark its replicas. Select an event to
          highlight the messages that led to it, hop by hop.
        </dd>
        <dt>run time</dt>
        <dd>The run's clock, which is virtual in a simulation. Hover over it to see wall time.</dd>
        <dt>timeline</dt>
        <dd>
          The whole run from left to right. Columns count messages, with lost ones in red; the area
          above shows targets met. Drag the cursor to show that time in every view.
        </dd>
        <dt>past, future</dt>
        <dd>
          In the space-time diagram, the causal past of the selected or hovered event is blue and
          its causal future is orange. All other events are concurrent with it.
        </dd>
        <dt>replicas</dt>
        <dd>
          Each replica of a store has one bar per update stream: the updates that originated at one
          replica. Solid means executed, hatched means received but not yet executed, and empty
          means not yet received. A replica that loses its disk starts a new incarnation with its
          own stream: 3.ab12 is an incarnation of replica 3.
        </dd>
        <dt>stores</dt>
        <dd>
          Running stores are listed under Services and show the same bars, polled once per second.
          An offline replica serves no calls but still gossips. A spare has no data until it is
          added. The primary orders forced updates.
        </dd>
        <dt>remote charts</dt>
        <dd>
          Under Experiments, join a network of statecharts with its broker URL or the join address
          that one of its programs prints. Each chart appears as a named peer with its active states
          highlighted. A Python chart's states and transitions appear as they occur.
        </dd>
        <dt>trackers</dt>
        <dd>
          Membership services for overlay nodes, listed under Services. A node's ring empties while
          the node is silent; on timeout the tracker suspects and probes it. Cheaper links are
          wider, and the distance between nodes reflects the path cost.
        </dd>
        <dt>branch</dt>
        <dd>
          A replay of a simulated run up to the cursor, which then continues with your changes.
        </dd>
        <dt>target</dt>
        <dd>
          A goal that a peer must reach, such as 50 messages. A run completes when every peer has
          met its targets.
        </dd>
        <dt>digest</dt>
        <dd>A fingerprint of a simulated run. Same experiment, seed and build: same digest.</dd>
      </dl>
      <h2>Mouse and keyboard</h2>
      <p>
        Scroll to zoom, drag to pan or move a peer, click to select, and double-click to centre.
        Shift-drag selects several peers. Every view has its own URL that you can share.
      </p>
      <div class="key-groups">
        {KEYS.map(([group, keys]) => (
          <section key={group}>
            <h3>{group}</h3>
            <dl class="facts keys">
              {keys.map(([key, what]) => (
                <KeyRow key={key} name={key} what={what} />
              ))}
            </dl>
          </section>
        ))}
      </div>
      <div class="dialog-buttons">
        <button
          type="button"
          class="plain"
          data-testid="tour-start"
          onClick={() => {
            close();
            go({ at: "bench", experiment: null });
            startTour();
          }}
        >
          Show the tour
        </button>
        <button type="button" class="plain" onClick={close}>
          Close
        </button>
      </div>
    </Dialog>
  );
}

function KeyRow({ name, what }: { name: string; what: string }) {
  return (
    <>
      <dt>
        {name.split(" ").map((key) => (
          <kbd key={key}>{key}</kbd>
        ))}
      </dt>
      <dd>{what}</dd>
    </>
  );
}
