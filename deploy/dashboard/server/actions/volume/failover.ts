// Promotes the replica of a volume on one node. The node is required, so that the leader chooses no other replica.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { failoverVolume } from "../../../../client/operations/volume/failover.ts";
import { readNode } from "../target.ts";
import { type VolumeHandler, parseVolume, readCopies, sinceText } from "./common.ts";

export const VOLUME_FAILOVER: VolumeHandler<"volume-failover"> = {
  writes: ["failoverVolume"],
  parse: (fields) => ({ kind: "volume-failover", ...parseVolume(fields), force: fields["force"] === true }),
  read: readNode,
  command: ({ force, node, volume }) => ({
    words: ["volume", "failover", `--node=${node}`, ...(force ? ["--force"] : [])],
    target: volume,
  }),
  plan: async ({ client }, action) => {
    const planned = await failoverVolume(client, { ...action, plan: true }, () => undefined);
    const { hostname, needsForce, nodeId, replicas, services, warnings } = planned;
    if (needsForce !== "") throw preconditionError(needsForce);
    const names = replicas.map(({ name }) => name);
    const synced = (await readCopies(client, names))
      .filter((copy) => copy.nodeId === nodeId)
      .map(({ disk, name }) => ({ name, atMs: disk?.replicatedAtMs ?? 0 }));
    const lost = synced.map(
      ({ atMs, name }) => `Everything written to ${name} since its last sync, ${sinceText(atMs, client)}.`,
    );
    return {
      changes: [
        ...names.map((name) => `~ volume ${name}: the replica on ${hostname} becomes the home`),
        ...services.map((name) => `~ service ${name}: start on ${hostname}`),
      ],
      warnings,
      dependsOn: [synced, warnings],
      loss: { name: action.volume, text: lost.join("\n") },
    };
  },
  run: async ({ client, print }, action) => {
    await failoverVolume(client, action, (event) => {
      if (event.kind === "warning") print(event.message);
      else if (event.kind === "waiting") print(`Waiting for ${event.waitingFor}.`);
    });
    return { kind: "done" };
  },
};
