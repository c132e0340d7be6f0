// Lists the experiments by topic, on the landing page and in the side panel's menu.

import type { Experiment } from "../api/types";
import { experiments, labError, runs } from "../state/gallery";
import { leftFolded, leftTab } from "../state/preferences";
import { choose, chosen, startWithDefaults } from "../state/run-form";
import { JoinButton } from "../systems/chart-network/join";
import { ExperimentThumbnail } from "./thumbnail";
import { firstSentence } from "./thumbnail-model";
import { Welcome } from "./welcome";

const OWN = "Your experiments";

/** Groups experiments by topic: the user's own experiments first, then the topics in alphabetical order. */
function byTopic(all: readonly Experiment[]): [string, Experiment[]][] {
  const rank = (topic: string) => (topic === OWN ? "" : topic);
  const topics = [...Map.groupBy(all, (of) => of.topic || OWN)];
  return topics.sort(([a], [b]) => rank(a).localeCompare(rank(b)));
}

function Missing() {
  const none =
    "No experiments found. Add a file such as experiments/mine.star in the lab's working directory, then reload this page.";
  const text = experiments.value ? none : (labError.value ?? "Loading experiments…");
  return <p class="panel-note">{text}</p>;
}

export function Gallery() {
  const all = experiments.value ?? [];
  const isAlone = leftTab.value === "experiments";
  return (
    <div class="landing" data-testid="gallery">
      <Welcome />
      <header>
        <h2>Run an experiment</h2>
        <span class="grow" />
        {isAlone && <Open tab="runs" text={`Runs ${runs.value?.length || ""}`} />}
        {isAlone && <Open tab="services" text="Services" />}
        <JoinButton />
      </header>
      {all.length === 0 && <Missing />}
      <div class="topics">
        {byTopic(all).map(([topic, group]) => (
          <section key={topic}>
            <h2>{topic}</h2>
            <ul>
              {group.map((of) => (
                <Card key={of.name} of={of} />
              ))}
            </ul>
          </section>
        ))}
      </div>
    </div>
  );
}

function Open({ tab, text }: { tab: typeof leftTab.value; text: string }) {
  const open = () => {
    leftTab.value = tab;
    leftFolded.value = false;
  };
  return (
    <button type="button" class="plain" data-testid={`tab-${tab}`} onClick={open}>
      {text}
    </button>
  );
}

function Card({ of }: { of: Experiment }) {
  const title = of.title || of.name;
  return (
    <li class="card">
      <button
        type="button"
        class="entry pictured"
        data-testid={`experiment-${of.name}`}
        title={of.broken ? of.broken.message : `Run: ${of.about}`}
        onClick={() => void startWithDefaults(of)}
      >
        {of.broken ? <span class="sketch" /> : <ExperimentThumbnail of={of} />}
        <span class="entry-words">
          <span class="entry-title">{title}</span>
          {of.broken ? (
            <span class="broken">invalid</span>
          ) : (
            <span class="entry-about">{firstSentence(of.about)}</span>
          )}
        </span>
      </button>
      <button
        type="button"
        class="plain"
        data-testid={`configure-${of.name}`}
        aria-label={`Configure ${title}`}
        onClick={() => choose(of.name)}
      >
        Configure
      </button>
    </li>
  );
}

export function ExperimentMenu() {
  const all = experiments.value ?? [];
  if (all.length === 0) return <Missing />;
  return (
    <div class="experiment-menu">
      <select
        aria-label="Experiment"
        data-testid="experiment"
        value={chosen.value ?? ""}
        onChange={(event) => choose(event.currentTarget.value)}
      >
        {chosen.value === null && <option value="">Choose an experiment…</option>}
        {byTopic(all).map(([topic, group]) => (
          <optgroup key={topic} label={topic}>
            {group.map((of) => (
              <option key={of.name} value={of.name}>
                {of.title || of.name}
              </option>
            ))}
          </optgroup>
        ))}
      </select>
      <a href="#/" data-testid="to-gallery">
        Gallery
      </a>
    </div>
  );
}
