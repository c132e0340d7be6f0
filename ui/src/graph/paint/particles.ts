// Animates messages in flight as particles along their links. A lost message stops halfway and turns red.

import type { EdgeRow } from "../../api/types";
import { dotSprite } from "./dot-sprite";
import { pack, type Raster, type Sprite } from "./raster";
import { controlPoint } from "./strokes";

/** Maximum number of particles at once. Further messages appear only in the links and counts. */
const PARTICLES_MAX = 220;
/** Lower bound of the adaptive particle limit. */
const PARTICLES_MIN = 24;
/** Frame intervals above `SLOW_MS` lower the particle limit, and those below `FAST_MS` raise it. */
const SLOW_MS = 45;
const FAST_MS = 24;
/** Maximum number of particles started for one traffic row of a frame. */
const PER_ROW_MAX = 2;
const FLIGHT_MS = 420;
/** Start times are spread over this interval, so that particles do not move in lockstep. */
const STAGGER_MS = 110;
/** Length of a particle's tail, as a fraction of its link's length. */
const TAIL = 0.09;
/** Maximum number of cached particle sprites, over all colours and sizes. */
const HEADS_MAX = 64;

interface Particle {
  from: number;
  to: number;
  color: string;
  lost: boolean;
  /** Start time in milliseconds, on the `performance.now()` clock. */
  start: number;
}

type Point = [number, number];

export interface ParticleContext {
  red: string;
  paper: string;
  /** Radius of a peer's disc. */
  radius: number;
  /** Returns the radius of a peer's or group's disc. */
  reach: (index: number) => number;
  /** Device pixels per CSS pixel. */
  ratio: number;
  /** Index of the only disc whose messages are drawn, or -1 to draw all messages. */
  focus: number;
  /** Whether links are curved, in which case particles follow the curve. */
  isCurved: boolean;
  /** Returns the screen position of a disc. */
  at: (index: number) => Point;
}

export class Particles {
  private flying: Particle[] = [];
  private max = PARTICLES_MAX;
  private drawnAt = 0;
  private paper = "";
  private heads = new Heads("");

  get busy(): boolean {
    return this.flying.length > 0;
  }

  /** Removes all particles. Call this when disc indices change. */
  clear(): void {
    this.flying = [];
  }

  /** Starts particles for the messages that the lab reported in one frame. */
  launch(
    rows: readonly EdgeRow[],
    now: number,
    endsOf: (row: EdgeRow) => { from: number; to: number; color: string } | null,
  ): void {
    let room = Math.round(this.max) - this.flying.length;
    const stride = Math.max(1, Math.ceil(rows.length / Math.max(1, room)));
    for (let r = 0; r < rows.length && room > 0; r += stride) {
      const row = rows[r];
      const at = row && endsOf(row);
      if (!row || !at) continue;
      const [, , , , count, , lost] = row;
      const many = Math.min(PER_ROW_MAX, Math.max(count, lost), room);
      for (let i = 0; i < many; i++) {
        const start = now + ((this.flying.length * 37) % STAGGER_MS);
        this.flying.push({ ...at, lost: lost > 0 && i >= many - lost, start });
      }
      room -= many;
    }
  }

  /** Draws the particles at their current positions and removes those that have arrived. */
  draw(raster: Raster, now: number, context: ParticleContext): void {
    this.adaptLimit(now);
    this.flying = this.flying.filter((c) => now - c.start < FLIGHT_MS);
    if (this.paper !== context.paper) this.heads = new Heads(context.paper);
    this.paper = context.paper;
    for (const particle of this.flying) {
      const share = (now - particle.start) / FLIGHT_MS;
      if (share < 0) continue;
      if (context.focus >= 0 && particle.from !== context.focus && particle.to !== context.focus)
        continue;
      drawOne(raster, particle, share, context, this.heads);
    }
  }

  private adaptLimit(now: number): void {
    const since = now - this.drawnAt;
    this.drawnAt = now;
    // A long gap between frames means that the animation was idle, not that rendering is slow.
    if (since > 400) return;
    const factor = since > SLOW_MS ? 0.85 : since < FAST_MS ? 1.03 : 1;
    this.max = Math.min(PARTICLES_MAX, Math.max(PARTICLES_MIN, this.max * factor));
  }
}

function drawOne(
  raster: Raster,
  particle: Particle,
  share: number,
  context: ParticleContext,
  heads: Heads,
): void {
  const { radius, ratio } = context;
  const [a, b] = [context.at(particle.from), context.at(particle.to)];
  // Particles travel between the discs' edges. A lost message slows down and stops halfway.
  const length = Math.max(1, Math.hypot(b[0] - a[0], b[1] - a[1]));
  const rim = Math.min(0.45, context.reach(particle.from) / length);
  const end = Math.min(0.45, context.reach(particle.to) / length);
  const done = particle.lost ? 0.5 * (1 - (1 - share) ** 2) : share;
  const at = rim + done * (1 - rim - end);
  const middle: Point = context.isCurved
    ? controlPoint(a, b)
    : [(a[0] + b[0]) / 2, (a[1] + b[1]) / 2];
  const alpha = particle.lost && share > 0.6 ? (1 - share) / 0.4 : 1;
  const color = particle.lost && share > 0.35 ? context.red : particle.color;
  const [x, y] = along(a, middle, b, at);
  const [tx, ty] = along(a, middle, b, Math.max(rim, at - TAIL));
  const wide = 2 * headRadius(radius) * ratio;
  raster.taper(x * ratio, y * ratio, tx * ratio, ty * ratio, wide, pack(color), alpha * 0.8);
  raster.blit(heads.of(color, radius, ratio), x * ratio, y * ratio, alpha);
}

function headRadius(radius: number): number {
  return Math.max(1.2, Math.min(3.2, radius * 0.3));
}

/** Sprite cache for the particles' dots, which are outlined so that they stand out from links. */
class Heads {
  private readonly cache = new Map<string, Sprite>();

  constructor(private readonly paper: string) {}

  of(color: string, radius: number, ratio: number): Sprite {
    const size = headRadius(radius);
    const key = `${color} ${size.toFixed(1)} ${ratio}`;
    let head = this.cache.get(key);
    if (!head) {
      if (this.cache.size >= HEADS_MAX) this.cache.clear();
      head = dotSprite(size, color, ratio, this.paper);
      this.cache.set(key, head);
    }
    return head;
  }
}

function along(a: Point, m: Point, b: Point, t: number): Point {
  const u = 1 - t;
  return [
    u * u * a[0] + 2 * u * t * m[0] + t * t * b[0],
    u * u * a[1] + 2 * u * t * m[1] + t * t * b[1],
  ];
}
