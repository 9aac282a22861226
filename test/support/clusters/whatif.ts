// The inputs of predictions for a fake cluster.

import { Readable } from "node:stream";
import type { WhatIfDeps } from "../../../manager/features/whatif/predict.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import type { FakeCluster } from "./fake-cluster.ts";
import { leaderPasses } from "../../../manager/features/catalog.ts";

/** By default there are no managers, routers, local images or stats. */
export function whatIfDeps(cluster: Pick<FakeCluster, "nowMs" | "view">, more: Partial<WhatIfDeps> = {}): WhatIfDeps {
  return {
    view: cluster.view,
    clock: { ...systemClock, now: () => cluster.nowMs },
    random: seededRandom(1),
    logger: silentLogger,
    leaderPasses,
    members: () => [],
    routerIds: () => [],
    isRelay: () => false,
    images: { mayBeOnlyLocal: () => false, nodesStoring: () => [] },
    stats: () => Readable.from([]),
    ...more,
  };
}
