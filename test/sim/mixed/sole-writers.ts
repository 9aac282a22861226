// Runs two single replicas beside the stack: one on a local volume, which must not be scaled onto another copy, and one on
// shared storage, which must not be replaced while its node is away. Every start of their tasks is checked.

import { liveServiceNamed } from "../../../manager/persistence/store/lookups.ts";
import { isLostWriter } from "../../../manager/mechanisms/volumes/writers.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { NFS, local, specOf } from "../../support/clusters/volume-cluster.ts";
import { SHORT_UPDATE, pick } from "../updates/specs.ts";
import type { Command, Feature, World } from "./feature.ts";

const SCALED = "solo";
const SHARED = "nas";
/** Long enough for the node to be marked down, although each election starts its timeout again. */
const CUT_MS = 70_000;

export function soleWriters({ fail, fork, hosts, seed, trace }: World): Feature {
  const random = fork();
  const situations = { "refusals to scale onto another copy": 0 };
  const awaited = new Set<string>();
  let isCutDue = seed % 3 === 1;
  /** Creates, updates or removes the service, or scales it to one of `counts`. */
  const change =
    (name: string, mount: Mount, counts: () => readonly number[]): Command =>
    async ({ control, store }) => {
      const found = liveServiceNamed(store.view(), name);
      const replicas = pick(random, counts());
      // A drain can move the volume, so write-checks.ts follows its data instead of hosts.ts.
      const base = specOf(name, [mount], { replicas, labels: { exempt: "empty" } });
      const spec = { ...base, update: SHORT_UPDATE, task: { ...base.task, forceUpdate: random.int(0, 2) } };
      if (found !== undefined && random.float() < 0.15) return control.removeService({ ref: name }, LOCAL);
      trace(`${name} is given ${replicas} replicas`);
      try {
        await (found === undefined
          ? control.createService({ spec }, LOCAL)
          : control.updateService({ id: found.id, version: found.meta.version, spec }, LOCAL));
      } catch (error) {
        if (isSwarmError(error, "FailedPrecondition")) situations["refusals to scale onto another copy"] += 1;
        throw error;
      }
      if (replicas > 1) fail(`service ${name} is scaled to ${replicas} although its volume has data`);
      return undefined;
    };
  const commands = [
    change(SCALED, local(SCALED), () => (hosts.lastWrittenOn(SCALED) === undefined ? [1] : [0, 1, 1, 3])),
    change(SHARED, NFS, () => [0, 1, 1, 1]),
  ];
  return {
    // The other seeds restore an older state, which may not know these services or their data.
    ...(seed % 3 !== 0 && { commands }),
    // The other features' faults seldom hit this node.
    disturb: (agents) => {
      const agent = agents.find(({ isAway, nodeId }) => !isAway && hosts.usersOf(NFS.source)[0]?.nodeId === nodeId);
      if (!isCutDue || agent === undefined) return;
      isCutDue = false;
      trace(`${agent.nodeId} loses its network while it writes to shared storage`);
      agent.leave(CUT_MS);
    },
    look: (view) => {
      for (const service of view.services.byName(SHARED))
        for (const task of view.tasks.byService(service.id))
          if (isLostWriter(view, service, task)) awaited.add(task.id);
    },
    situations: () => ({ ...situations, "writers awaited on a lost node": awaited.size }),
  };
}
