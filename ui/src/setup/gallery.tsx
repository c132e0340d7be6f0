// Lists the experiments: a few on the landing page and the rest on request, and all in the side panel's menu.

import { signal } from "@preact/signals";
import type { Experiment } from "../api/types";
import { experiments, labError, runs } from "../state/gallery";
import { leftFolded, leftTab } from "../state/preferences";
import { choose, chosen, startWithDefaults } from "../state/run-form";
import { openJoinDialog } from "../systems/chart-network/join";
import { plural } from "../text/format";
import { FEATURED, type Featured, FeaturedPicture } from "./featured";
import { ExperimentThumbnail } from "./thumbnail";
import { firstSentence } from "./thumbnail-model";
import { Welcome } from "./welcome";

const OWN = "Your experiments";

const showsAll = signal(false);

/** A user's crate embeds its experiments too, but gives them no topic. */
const isOwn = (of: Experiment) => !of.embedded || !of.topic;

function headingOf(of: Experiment): string {
  if (!of.topic) return OWN;
  return isOwn(of) ? `${OWN}: ${of.topic}` : of.topic;
}

/** Groups experiments by topic: the user's own experiments first, then the topics in alphabetical order. */
function byTopic(all: readonly Experiment[]): [string, Experiment[]][] {
  const rank = (topic: string) => (topic.startsWith(OWN) ? ` ${topic}` : topic);
  const topics = [...Map.groupBy(all, headingOf)];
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
  const own = all.filter(isOwn);
  const builtIn = all.filter((of) => !isOwn(of));
  const rest = builtIn.filter((of) => !FEATURED.some((it) => it.experiment === of.name));
  const isAlone = leftTab.value === "experiments";
  return (
    <div class="landing" data-testid="gallery">
      <Welcome />
      <header>
        <h2>Run an experiment</h2>
        <span class="grow" />
        {isAlone && <Open tab="runs" text={`Runs ${runs.value?.length || ""}`} />}
        {isAlone && <Open tab="services" text="Services" />}
      </header>
      {all.length === 0 && <Missing />}
      <ul class="cards featured" data-testid="featured">
        {FEATURED.map((featured) => {
          if (featured.experiment === null) return <ChartsCard key="charts" featured={featured} />;
          const of = builtIn.find(({ name }) => name === featured.experiment);
          return of && <Card key={of.name} of={of} featured={featured} />;
        })}
      </ul>
      <Topics of={own} />
      {rest.length > 0 && (
        <button
          type="button"
          class="act"
          data-testid="more-experiments"
          aria-expanded={showsAll.value}
          onClick={() => {
            showsAll.value = !showsAll.value;
          }}
        >
          {showsAll.value
            ? "Show fewer experiments"
            : `Show ${plural(rest.length, "more experiment")}`}
        </button>
      )}
      {showsAll.value && <Topics of={rest} />}
    </div>
  );
}

function Topics({ of }: { of: readonly Experiment[] }) {
  return byTopic(of).map(([topic, group]) => (
    <section class="topic" key={topic}>
      <h2>{topic}</h2>
      <ul class="cards">
        {group.map((experiment) => (
          <Card key={experiment.name} of={experiment} />
        ))}
      </ul>
    </section>
  ));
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

function Original({ of }: { of: Featured | undefined }) {
  return of?.original ? <span class="entry-original">Replaces {of.original}</span> : null;
}

function ChartsCard({ featured }: { featured: Featured }) {
  return (
    <li class="card">
      <button
        type="button"
        class="entry pictured"
        data-testid="join-network"
        onClick={openJoinDialog}
      >
        <FeaturedPicture of={featured} />
        <span class="entry-words">
          <span class="entry-title">Join a network of statecharts…</span>
          <span class="entry-about">
            Watch the states and events of charts that run in other programs.
          </span>
          <Original of={featured} />
        </span>
      </button>
    </li>
  );
}

function Card({ of, featured }: { of: Experiment; featured?: Featured }) {
  const picture = featured ? <FeaturedPicture of={featured} /> : <ExperimentThumbnail of={of} />;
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
        {of.broken ? <span class="sketch" /> : picture}
        <span class="entry-words">
          <span class="entry-title">{title}</span>
          {of.broken ? (
            <span class="broken">invalid</span>
          ) : (
            <span class="entry-about">{firstSentence(of.about)}</span>
          )}
          <Original of={featured} />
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
