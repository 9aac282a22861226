// Runs a single replica that writes to a host path, and stops, removes and replaces it. hosts.ts checks that every task
// starts on the node that has the files, and never beside another writer.

import { liveServiceNamed } from "../../../manager/persistence/store/lookups.ts";
import { unlessCode } from "../../../proto/base/errors.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { specOf } from "../../support/clusters/volume-cluster.ts";
import { SHORT_UPDATE } from "../updates/specs.ts";
import type { Command, Feature, World } from "./feature.ts";

const NAME = "ledger";
const PATH = "/srv/ledger";
const MOUNT = Mount.create({ type: Mount_Type.BIND, source: PATH, target: "/data" });

export function hostPaths({ fail, hosts, seed, trace }: World): Feature {
  const writers = new Set<string>();
  let refusals = 0;
  let release = 0;
  const scaleTo =
    (replicas: number): Command =>
    ({ control, store }) => {
      const found = liveServiceNamed(store.view(), NAME);
      const base = specOf(NAME, [MOUNT], { replicas });
      const spec = { ...base, update: SHORT_UPDATE, task: { ...base.task, forceUpdate: (release += 1) } };
      trace(`${NAME} is given ${replicas} replicas`);
      return found === undefined
        ? control.createService({ spec }, LOCAL)
        : control.updateService({ id: found.id, version: found.meta.version, spec }, LOCAL);
    };
  const start = scaleTo(1);
  const spread: Command = async (leader) => {
    // A task may have written before the leader knows it, but then its assignment has given the path a home.
    if (hosts.lastWrittenOn(PATH) === undefined) return start(leader);
    const accepted = await scaleTo(3)(leader).catch(unlessCode("FailedPrecondition"));
    if (accepted !== undefined) fail(`service ${NAME} is scaled to 3 although its host path has data`);
    return (refusals += 1);
  };
  const remove: Command = ({ control }) => control.removeService({ ref: NAME }, LOCAL);
  return {
    // Seeds that are multiples of 3 restore an older state, which may not know the path's home.
    ...(seed % 3 === 1 && { commands: [start, start, start, scaleTo(0), spread, remove], repair: start }),
    look: () => {
      for (const { id } of hosts.usersOf(PATH)) writers.add(id);
    },
    situations: () => ({
      "tasks started on an earlier task's host path": Math.max(0, writers.size - 1),
      "refusals to scale away from a host path": refusals,
    }),
  };
}
