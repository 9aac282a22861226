// The period that history covers, the cluster's clock, and the choice of a past time.

import { useEffect } from "preact/hooks";
import type { Failure } from "../../../api/protocol.ts";
import type { Reach } from "../../../api/timeline.ts";
import { openStream } from "../../connection/calls.ts";
import { usePastTime, useQuery } from "../../router.tsx";
import { Store, useStore, userStore } from "../../store.ts";
import { useNow } from "../../ui/time.tsx";
import { useAttempts } from "./attempts.ts";

/** Safari throws after 100 changes of the URL in 30 seconds, and each time costs the manager a replay. */
const SETTLE_MS = 350;
const STEPS_MS = [1, 5, 15, 60, 300, 900, 3_600].map((seconds) => seconds * 1_000);
const STEPS_MAX = 200;

const latest = userStore<{
  readonly reach?: Reach;
  readonly receivedMs?: number;
  readonly error?: Failure | undefined;
}>({});

/** `nowMs` advances with the cluster's clock, whatever the browser's says. */
export function useReach(): { readonly reach: Reach | undefined; readonly error: Failure | undefined } {
  useNow();
  const { error, reach, receivedMs = 0 } = useStore(latest);
  const { attempt, retryLater } = useAttempts();
  useEffect(() => {
    if (attempt === undefined) return undefined;
    return openStream(
      "reach",
      {},
      {
        onItem: (item) => latest.set({ reach: item, receivedMs: performance.now() }),
        onEnd: (failure) => {
          latest.set({ ...latest.get(), error: failure });
          retryLater();
        },
      },
    ).close;
  }, [attempt]);
  return { reach: reach && { ...reach, nowMs: reach.nowMs + Math.ceil(performance.now() - receivedMs) }, error };
}

export function stepOf({ fromMs, nowMs }: Reach): number {
  return STEPS_MS.find((stepMs) => nowMs - fromMs <= stepMs * STEPS_MAX) ?? 6 * 3_600_000;
}

export interface TimeChoice {
  /** Undefined for the present. It is ahead of the URL while the user keeps moving. */
  readonly chosenMs: number | undefined;
  readonly choose: (atMs: number | undefined) => void;
  /** Chooses a time that history can show: not too early, not in a gap, and the present instead of the future. */
  readonly move: (toMs: number, reach: Reach) => void;
}

const draft = new Store<{ readonly atMs: number | undefined } | undefined>(undefined);
let timer: number | undefined;

export function useTimeChoice(): TimeChoice {
  const [, setAt] = useQuery("at");
  const [pastMs, pending] = [usePastTime(), useStore(draft)];
  const chosenMs = pending === undefined ? pastMs : pending.atMs;
  const choose: TimeChoice["choose"] = (atMs) => {
    clearTimeout(timer);
    setAt(atMs === undefined ? "" : new Date(atMs).toISOString());
    draft.set(undefined);
  };
  const move: TimeChoice["move"] = (toMs, { fromMs, gaps, nowMs }) => {
    const gap = gaps.find((each) => toMs > each.fromMs && toMs < each.toMs);
    const coveredMs = gap === undefined ? toMs : toMs > (chosenMs ?? nowMs) ? gap.toMs : gap.fromMs;
    const atMs = coveredMs >= nowMs ? undefined : Math.max(fromMs, coveredMs);
    draft.set({ atMs });
    clearTimeout(timer);
    timer = setTimeout(() => choose(atMs), SETTLE_MS);
  };
  return { chosenMs, choose, move };
}
