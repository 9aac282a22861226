// Autoscales the web service under a changing load, in some runs down to zero.

import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { AutoscalePolicy } from "../../../../proto/gen/route-specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { isUpdateHeld, isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { pick } from "../../updates/specs.ts";
import type { Feature, World } from "../feature.ts";
import { WEB } from "../stack.ts";
import type { Router } from "./router.ts";

const MAX = 3;
const REQUESTS_PER_TASK = 300;
/** In tasks. */
const LOADS = [0, 0, 0.5, 1.5, 6];
const FINAL_LOAD = 1.5;
const QUIET_MAX_MS = 120_000;

export function autoscaling({ fail, fork, now, seed, trace }: World, routers: readonly Router[]): Feature {
  const random = fork();
  // Updates and elections hold back most scale-downs, so some runs begin by waiting for one.
  const startsIdle = seed % 8 === 5;
  const min = startsIdle ? 0 : random.int(0, 2);
  const delays = { downDelayMs: 2_000, idleMs: min === 0 ? 2_000 : undefined };
  const autoscale = AutoscalePolicy.create({ min, max: MAX, requestsPerSecond: REQUESTS_PER_TASK, ...delays });
  let before: NormalizedService | undefined;
  const awaitsStop = (): boolean => startsIdle && before?.scaling === undefined && now().atMs < QUIET_MAX_MS;
  const setLoad = (tasks: number): Promise<void> => {
    trace(`the load needs ${tasks} tasks`);
    for (const router of routers) router.requestsPerSecond = (tasks * REQUESTS_PER_TASK) / routers.length;
    return Promise.resolve();
  };
  return {
    configure: (spec) => (spec.name === WEB ? { ...spec, autoscale } : spec),
    commands: [() => setLoad(awaitsStop() ? 0 : pick(random, LOADS))],
    needsQuiet: () => awaitsStop() && before !== undefined && !isUpdating(before),
    ...(startsIdle && { isRare: true }),
    repair: () => setLoad(FINAL_LOAD),
    restored: (view) => void (before = webOf(view)),
    look: (view) => {
      const [old, web] = [before, (before = webOf(view))];
      if (web === undefined) return;
      const replicas = replicasOf(web.spec) ?? 0;
      if (replicas < min || replicas > MAX) fail(`${WEB} has ${replicas} replicas, outside of ${min} to ${MAX}`);
      const { scaling } = web;
      if (old === undefined || scaling === undefined || scaling.atMs === old.scaling?.atMs) return;
      trace(`${WEB} is scaled from ${scaling.from} to ${scaling.to}`);
      if (scaling.to < scaling.from && isUpdating(old) && isUpdating(web)) fail(`${WEB} is scaled down in an update`);
    },
    phases: {
      "autoscaling: up": (view) => directionOf(view) > 0,
      "autoscaling: down": (view) => directionOf(view) < 0,
      "autoscaling: stopped": (view) => webOf(view)?.scaling?.to === 0,
    },
    restProblem: (view) => {
      const web = webOf(view);
      const replicas = web && replicasOf(web.spec);
      return replicas === Math.ceil(FINAL_LOAD)
        ? undefined
        : `${WEB} has ${replicas} replicas for a load of ${FINAL_LOAD}`;
    },
  };
}

function webOf(view: ReadTx): NormalizedService | undefined {
  return view.services.byName(WEB).find(({ pendingDelete }) => !pendingDelete);
}

function isUpdating({ updateStatus }: NormalizedService): boolean {
  return isUpdateHeld(updateStatus) || isUpdateInProgress(updateStatus);
}

/** The sign of the last change of replicas, or 0 once the tasks have followed it. */
function directionOf(view: ReadTx): number {
  const { id = "", scaling } = webOf(view) ?? {};
  if (scaling === undefined) return 0;
  const running = view.tasks.byService(id).filter(({ status }) => status.state === TaskState.RUNNING);
  return running.length === scaling.from ? Math.sign(scaling.to - scaling.from) : 0;
}
