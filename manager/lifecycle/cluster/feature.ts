// Registers the calls for the cluster's own settings.

import { type ClusterDeps, getCluster, updateCluster } from "./cluster.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { MemberInfo } from "../nodes/members.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { asHandler } from "../../mechanisms/calls/handlers.ts";
import { setRedis } from "./redis-setting.ts";
import { unlockKeyStatus } from "./unlock-key.ts";

interface Deps extends ClusterDeps {
  readonly clock: Clock;
  readonly members: () => readonly MemberInfo[];
  readonly redis?: RecordSink | undefined;
}

export function handlers(deps: Deps): FeatureHandlers {
  return {
    getCluster: asHandler((_request, context) => getCluster(deps, context)),
    updateCluster: (request, context) => updateCluster(deps, request, context),
    setRedis: (request, { signal }) => setRedis(deps, request, signal),
    getUnlockKey: asHandler(() => unlockKeyStatus(deps.store.view(), deps.members())),
  };
}
