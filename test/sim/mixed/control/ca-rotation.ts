// Rotates the root CA. At all times, every node must trust every other node's certificate, and the cluster must accept
// every node's key. In the end, no manager's disk may hold an old root's key.

import { purgeOldRoots } from "../../../../manager/features/autolock/purge-old-root.ts";
import { createRoot } from "../../../../manager/mechanisms/ca/authority.ts";
import { rootCaObject } from "../../../../manager/mechanisms/ca/tokens.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { RootRotation_Phase as Phase } from "../../../../proto/gen/ca-rotation.ts";
import { UpdateClusterRequest } from "../../../../proto/gen/control.ts";
import { firstCertificate } from "../../../../proto/model/ca-rotation.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import type { SimAgent } from "../../agent.ts";
import { WORKERS } from "../../initial-objects.ts";
import type { Command, Feature, World } from "../feature.ts";
import { Identity } from "./identity.ts";
import { everySecond } from "./leader-calls.ts";
import { rewriteDeps } from "./log-rewrite.ts";

/** The share of its turns in which the feature rotates. Certificates are expensive to simulate. */
const ROTATION_RATE = 0.1;

/** Adds every node to `identities`. */
export function caRotation(world: World, identities: Map<string, Identity>): Feature {
  const { admin, fail, fork, machines, trace } = world;
  const random = fork();
  let agents: readonly SimAgent[] = [];
  /** The current root, and the version at which it replaced another. */
  let root = { digest: "", sinceVersion: 0 };
  const isOffline = (id: string): boolean =>
    agents.some(({ isAway, nodeId }) => nodeId === id && isAway) ||
    machines.some((each) => each.name === id && each.raftId !== undefined && (each.isPaused || !each.running));
  const unpurged = (): string | undefined =>
    [...admin().wanted].find(({ running }) => running && running.storage.snapshotIndex < root.sinceVersion)?.name;
  const rotate: Command = async ({ control, store }) => {
    if (random.float() > ROTATION_RATE) return;
    trace("rotate the root CA");
    const { version } = theCluster(store.view()).meta;
    await control.updateCluster(UpdateClusterRequest.create({ version, rotateRoot: {} }), LOCAL);
  };
  return {
    fill: async (store) => {
      const rootCa = rootCaObject(await createRoot({ clock: new ManualClock(), random }), random);
      root = { digest: rootCa.caDigest, sinceVersion: 0 };
      await store.update((tx) => {
        tx.clusters.update({ ...theCluster(tx), rootCa });
        for (const node of tx.nodes.all()) {
          // No client uses the registers here, and a rotation would wait for them.
          if (node.id.startsWith("register")) tx.nodes.remove(node.id);
          if (!WORKERS.includes(node.id) && !machines.some(({ name }) => name === node.id)) continue;
          const identity = new Identity(world, node.id);
          Object.assign(identity, { role: node.role, issuerDigest: root.digest, rootDigests: [root.digest] });
          identities.set(node.id, identity);
          tx.nodes.update({ ...node, certificate: firstCertificate(rootCa, identity.keyHash) });
          everySecond(world, async (leader) => isOffline(node.id) || identity.follow(leader.store.view()));
        }
      });
    },
    manager: { run: (daemon, signal) => purgeOldRoots(rewriteDeps(daemon, identities), signal) },
    agent: (nodeId) => ({
      describe: () => {
        if (identities.get(nodeId)?.mustRejoin === true) throw new SwarmError("Unavailable", "the TLS handshake fails");
        return {};
      },
    }),
    disturb: (all) => void (agents = all),
    commands: [rotate],
    restored: (view) => void (root = { digest: theCluster(view).rootCa.caDigest, sinceVersion: 0 }),
    look: (view) => {
      const { caDigest } = theCluster(view).rootCa;
      if (caDigest !== root.digest) root = { digest: caDigest, sinceVersion: view.version };
      const members = [...identities.values()].filter(({ mustRejoin }) => !mustRejoin);
      for (const { issuerDigest, keyHash, nodeId } of members) {
        const other = members.find(({ rootDigests }) => !rootDigests.includes(issuerDigest));
        if (other !== undefined) fail(`${other.nodeId} does not trust the certificate of ${nodeId}`);
        const keyHashes = view.nodes.get(nodeId)?.certificate?.keyHashes ?? [];
        if (keyHashes.length > 0 && !keyHashes.includes(keyHash)) fail(`the cluster rejects the key of ${nodeId}`);
      }
    },
    phases: {
      "CA rotation: trust": (view) => phaseOf(view) === Phase.TRUST,
      "CA rotation: issue": (view) => phaseOf(view) === Phase.ISSUE,
      "CA rotation: retire": (view) => phaseOf(view) === Phase.RETIRE,
      "CA rotation: purge": (view) => phaseOf(view) === undefined && unpurged() !== undefined,
    },
    isRetrying: () => unpurged() !== undefined,
    restProblem: (view) => {
      if (phaseOf(view) !== undefined) return "the CA rotation has not ended";
      const behind = identities.values().find(({ rootDigests }) => rootDigests.join() !== root.digest);
      if (behind !== undefined) return `${behind.nodeId} trusts an old root CA`;
      return unpurged() && `the snapshot of ${unpurged()} holds an old root CA's key`;
    },
  };
}

function phaseOf(view: ReadTx): Phase | undefined {
  return theCluster(view).rootCa.rotation?.phase;
}
