// The features of the mixed workload that concern routing, access and the managers themselves.

import { FakeDns } from "../../../unit/manager/features/certificates/fake-dns.ts";
import { WORKERS } from "../../initial-objects.ts";
import type { Feature, World } from "../feature.ts";
import { autolock } from "./autolock.ts";
import { autoscaling } from "./autoscaling.ts";
import { caRotation } from "./ca-rotation.ts";
import { certificates } from "./certificates.ts";
import { dailyCheck } from "./daily-check.ts";
import { deployer } from "./deployer.ts";
import { dnsJob } from "./dns-job.ts";
import type { Identity } from "./identity.ts";
import { roles } from "./roles.ts";
import { Router } from "./router.ts";
import { routes } from "./routes.ts";
import { scaleDown } from "./scale-down.ts";
import { type RestoreDeps, stateRestores } from "./state-restores.ts";

export function controlFeatures(world: World, restored: RestoreDeps["restored"]): readonly Feature[] {
  const routers = new Map(WORKERS.map((nodeId) => [nodeId, new Router(world, nodeId)]));
  const identities = new Map<string, Identity>();
  const dns = new FakeDns();
  return [
    routes(world, routers),
    certificates(world, [...routers.values()], dns),
    autoscaling(world, [...routers.values()]),
    scaleDown(world, [...routers.values()]),
    caRotation(world, identities),
    autolock(world, identities),
    roles(world, identities),
    deployer(world),
    dailyCheck(world),
    stateRestores(world, { identities, restored, routers }),
    dnsJob(world, dns),
  ];
}
