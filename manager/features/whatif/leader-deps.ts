// Takes what a prediction needs from the leader's services. Reboots and the readiness report also make predictions.

import type { SimulationDeps } from "../simulation/dry-run.ts";
import { type StatsDeps, stats } from "../stats/stats.ts";
import type { TunnelDeps } from "../../lifecycle/networks/tunnel.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import type { RouterReports } from "../../mechanisms/routing/reports.ts";
import type { ImageSources } from "../../mechanisms/dispatcher/images/sources.ts";
import type { WhatIfDeps } from "./predict.ts";
import { StatsRequest } from "../../../proto/gen/figures.ts";

export interface LeaderWhatIfDeps extends SimulationDeps, StatsDeps, TunnelDeps {
  readonly members: () => readonly MemberInfo[];
  readonly routers: Pick<RouterReports, "routerIds">;
  readonly sources: Pick<ImageSources, "locations">;
}

export function whatIfDepsOf(deps: LeaderWhatIfDeps): WhatIfDeps {
  const { clock, leaderPasses, logger, members, random, store, streams } = deps;
  return {
    view: store.view(),
    clock,
    random,
    logger,
    leaderPasses,
    members,
    routerIds: () => deps.routers.routerIds(),
    isRelay: (nodeId) => deps.tunnelOf?.(nodeId).entry?.relay === true,
    images: deps.sources.locations,
    stats: (signal) => stats({ clock, store, streams }, StatsRequest.create({ withServices: true }), { signal }),
  };
}
