// Stats arithmetic shared by nodes, managers and the CLI: sums, averages per step, and response limits.

import { type Figures, type FiguresOpen, type FiguresRange, Usage } from "../../gen/figures.ts";
import { addTraffic } from "./traffic.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const STEPS_MAX = 1_500;
/** The row that sums the services beyond the limit. It is not a valid service name. */
export const OTHER_SERVICES = "(others)";
/** Per step and node, so that the message fits in a frame. */
export const SERVICES_MAX = 500;

export function stepStart(atMs: number, { stepMs }: Pick<FiguresRange, "stepMs"> = { stepMs: MINUTE_MS }): number {
  return Math.floor(atMs / stepMs) * stepMs;
}

/** Sums usage by name. */
export class UsageSums {
  readonly #sums = new Map<string, { -readonly [Field in keyof Usage]: Usage[Field] }>();

  /** Unrolled for speed: a week of stats from a full node means a million calls. */
  add(usage: Usage, weight = 1): void {
    let sum = this.#sums.get(usage.name);
    if (sum === undefined) this.#sums.set(usage.name, (sum = Usage.create({ name: usage.name })));
    sum.tasks += usage.tasks * weight;
    sum.cpus += usage.cpus * weight;
    sum.memoryBytes += usage.memoryBytes * weight;
    sum.memoryLimitBytes += usage.memoryLimitBytes * weight;
    sum.received += usage.received * weight;
    sum.sent += usage.sent * weight;
    sum.read += usage.read * weight;
    sum.written += usage.written * weight;
    sum.connections += usage.connections * weight;
    sum.cpusTotal += usage.cpusTotal * weight;
    sum.diskUsedBytes += usage.diskUsedBytes * weight;
    sum.diskBytes += usage.diskBytes * weight;
    if (usage.traffic !== undefined) sum.traffic = addTraffic(sum.traffic, usage.traffic, weight);
  }

  all(): readonly Usage[] {
    return [...this.#sums.values()];
  }
}

export function sumsByName(usages: readonly Usage[], weight = 1): readonly Usage[] {
  const sums = new UsageSums();
  for (const usage of usages) sums.add(usage, weight);
  return sums.all();
}

export function totalUsage(usages: readonly Usage[]): Usage {
  return sumsByName(usages.map((usage) => ({ ...usage, name: "" })))[0] ?? Usage.create();
}

/** Returns at most `max` rows: the services with the largest share of any resource, and one row for the rest. */
export function busiestServices(services: readonly Usage[], max: number): readonly Usage[] {
  if (services.length <= max) return services;
  const all = totalUsage(services);
  const fields = ["cpus", "memoryBytes", "connections", "received", "sent", "read", "written"] as const;
  const shareOf = (usage: Usage): number =>
    Math.max(
      ...fields.map((field) => usage[field] / all[field] || 0),
      (usage.traffic?.requests ?? 0) / (all.traffic?.requests ?? 0) || 0,
    );
  const ranked = services.map((usage) => ({ usage, share: shareOf(usage) })).sort((a, b) => b.share - a.share);
  return sumsByName(ranked.map(({ usage }, rank) => (rank < max - 1 ? usage : { ...usage, name: OTHER_SERVICES })));
}

/** If a requested service is missing, includes the "others" row, which may contain it. */
export function requestedServices(services: readonly Usage[], wanted: FiguresOpen): readonly Usage[] {
  if (!wanted.withServices) return [];
  if (wanted.services.length === 0) return services;
  const named = services.filter(({ name }) => wanted.services.includes(name));
  return named.length === wanted.services.length
    ? named
    : [...named, ...services.filter(({ name }) => name === OTHER_SERVICES)];
}

export type StatsRangeQuery = FiguresOpen & { readonly range: FiguresRange };

/** Averages samples into steps, skipping empty steps. The input is ordered, and each item covers `count` minutes. */
export async function* averageBySteps(
  minutes: AsyncIterable<Figures>,
  wanted: StatsRangeQuery,
): AsyncGenerator<Figures, void, undefined> {
  const { sinceMs, untilMs } = wanted.range;
  let step = { atMs: sinceMs, count: 0, sums: new UsageSums() };
  const mean = (): Figures => {
    const [node, ...services] = sumsByName(step.sums.all(), 1 / step.count);
    return { atMs: step.atMs, count: step.count, node, services: busiestServices(services, SERVICES_MAX), tasks: [] };
  };
  let nextMs = sinceMs;
  for await (const minute of minutes) {
    // Redis can hold a minute twice if a clock was set back.
    if (minute.atMs < nextMs || minute.atMs >= untilMs) continue;
    nextMs = minute.atMs + minute.count * MINUTE_MS;
    const atMs = sinceMs + stepStart(minute.atMs - sinceMs, wanted.range);
    if (atMs !== step.atMs) {
      if (step.count > 0) yield mean();
      step = { atMs, count: 0, sums: new UsageSums() };
    }
    step.count += minute.count;
    step.sums.add(minute.node ?? Usage.create(), minute.count);
    for (const usage of requestedServices(minute.services, wanted)) step.sums.add(usage, minute.count);
  }
  if (step.count > 0) yield mean();
}
