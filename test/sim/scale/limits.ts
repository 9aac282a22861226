// The limits of the scale simulation. Times are compared only with others from the same run, so that the limits hold on
// slow and fast hosts alike.

import { defined } from "../../../proto/base/assert.ts";
import { type Measurement, summarizeTurns } from "./meter.ts";
import { FIRST_LEADER, type Life, SPREAD_PHASE } from "./phases.ts";

/** A linear cost gives 1, or somewhat more because of CPU cache misses. A quadratic cost gives 10. */
const COST_RATIO_MAX = 2;
const TURN_RATIO_MAX = 5;
const LOADED_HEAP_RATIO_MAX = 1.25;
/** 4 GB for a million tasks. */
const TASK_HEAP_BYTES_MAX = 4_000;

export interface Limit {
  readonly name: string;
  readonly value: number;
  readonly max: number;
}

/** One life of each size per round. */
export interface Rounds {
  readonly tenth: readonly Life[];
  readonly full: readonly Life[];
}

export function limitsOf({ full, tenth }: Rounds): readonly Limit[] {
  const { phases, taskHeapBytes } = defined(full[0], "the first round");
  const names = [...phases.keys()];
  const heapBytes = Math.max(...taskHeapBytes.values());
  const turnMaxMs = Math.max(...names.map((name) => summarizeTurns(best(full, name).turnsMs).maxMs));
  return [
    ...names.map((name) => ({
      name: `CPU time per object, to that at a tenth of the size (${name})`,
      value: best(full, name).costUs / best(tenth, name).costUs,
      max: COST_RATIO_MAX,
    })),
    {
      name: "longest turn of the event loop, to the median turn that places tasks",
      value: turnMaxMs / summarizeTurns(best(full, SPREAD_PHASE).turnsMs).medianMs,
      max: TURN_RATIO_MAX,
    },
    {
      name: "largest heap of a leader, to that of the first leader",
      value: heapBytes / defined(taskHeapBytes.get(FIRST_LEADER), "the first leader's heap"),
      max: LOADED_HEAP_RATIO_MAX,
    },
    { name: "heap bytes per task", value: heapBytes, max: TASK_HEAP_BYTES_MAX },
  ];
}

/** Every round does the same work in the same turns, so the minimum of each excludes most of the host's noise. */
function best(lives: readonly Life[], phase: string): Measurement {
  return lives
    .map(({ phases }) => defined(phases.get(phase), phase))
    .reduce((a, b) => ({
      costUs: Math.min(a.costUs, b.costUs),
      turnsMs: a.turnsMs.map((ms, turn) => Math.min(ms, defined(b.turnsMs[turn], "the turn in every round"))),
    }));
}
