// Starts a root CA rotation and moves it through its phases. Each step is one transaction that depends only on the
// stored state, so a new leader continues where the last one stopped. See decision 0060.

import { sign } from "node:crypto";
import { errorText, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { retry } from "../../../proto/base/retry.ts";
import { RootRotation, type RootRotationRequest, RootRotation_Phase as Phase } from "../../../proto/gen/ca-rotation.ts";
import type { RootCa } from "../../../proto/gen/objects.ts";
import { hasCaughtUp, targetRoot } from "../../../proto/model/ca-rotation.ts";
import type { NormalizedCluster } from "../../../proto/model/objects.ts";
import { revoked } from "../../../proto/model/stored-join-token.ts";
import { endorsedBytes } from "../../../proto/rpc/roots.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { type CaSources, createRoot } from "./authority.ts";
import { suppliedRoot } from "./supplied-root.ts";
import { rotateTokens } from "./tokens.ts";

const RETRY_MS = 1_000;

/** Validates or creates the new root, and returns the write that starts the rotation. Throws InvalidArgument. */
export async function prepareRotation(
  sources: CaSources,
  current: RootCa,
  request: RootRotationRequest,
): Promise<(tx: WriteTx, cluster: NormalizedCluster) => void> {
  // As in Docker, the current certificate without a key only sets the counter.
  if (
    request.forceRotate > 0 &&
    request.caKeyPem === "" &&
    request.caCertPem === Buffer.from(current.caCertPem).toString()
  )
    return (tx, cluster) =>
      tx.clusters.update({ ...cluster, rootCa: { ...cluster.rootCa, forceRotate: request.forceRotate } });
  const isSupplied = request.caCertPem !== "" || request.caKeyPem !== "";
  const { caDigest, certPem, keyPem } = isSupplied
    ? await suppliedRoot(sources, request, Buffer.from(current.caCertPem).toString())
    : await createRoot(sources);
  return (tx, cluster) => {
    const rootCa = { ...cluster.rootCa, forceRotate: request.forceRotate || cluster.rootCa.forceRotate };
    const isTarget = caDigest === targetRoot(rootCa).caDigest;
    if (rootCa.rotation !== undefined && isSupplied && !isTarget)
      throw preconditionError(
        "a rotation to another root is in progress; wait for it with `tsswarm swarm ca --rotate`, then try again",
      );
    if (rootCa.rotation !== undefined || isTarget) {
      tx.clusters.update({ ...cluster, rootCa });
      return;
    }
    const caCertPem = Buffer.from(certPem);
    const endorsement = sign("sha256", endorsedBytes(caCertPem), Buffer.from(rootCa.caKeyPem));
    const start = { author: tx.author, startedAtMs: tx.atMs };
    const rotation = { ...start, phase: Phase.TRUST, caKeyPem: Buffer.from(keyPem), caCertPem, caDigest, endorsement };
    // Whoever has the old key has the tokens too, and could join to get a certificate from the new root.
    tx.clusters.update({ ...cluster, rootCa: withoutOldTokens(tx, { ...rootCa, rotation }, sources.random) });
  };
}

/** Runs on the leader until the signal aborts. */
export async function driveRotations(
  deps: CaSources & { readonly store: Pick<Store, "subscribe" | "update" | "view">; readonly logger: Logger },
  signal: AbortSignal,
): Promise<void> {
  const { clock, logger, random, store } = deps;
  const onRetry = (error: unknown): void =>
    logger.warn("failed to advance the root CA rotation; retrying", { error: errorText(error) });
  const step = (): Promise<void> =>
    retry({ clock, signal, delay: RETRY_MS, retryIf: isSwarmError, onRetry }, async () => {
      while (!signal.aborted && finishedPhase(store.view()) !== undefined)
        await store.update((tx) => advance(tx, random));
    });
  await new WorkerLoop(deps).run(signal, { kinds: ["node", "cluster"], step });
}

/** Returns the cluster and its rotation if every node has completed the current phase. */
function finishedPhase(view: ReadTx): readonly [NormalizedCluster, RootRotation] | undefined {
  const [cluster] = view.clusters.all();
  const rotation = cluster?.rootCa.rotation;
  if (cluster === undefined || rotation === undefined) return undefined;
  return view.nodes.all().every((node) => hasCaughtUp(node, cluster.rootCa)) ? [cluster, rotation] : undefined;
}

function advance(tx: WriteTx, random: Random): void {
  const [cluster, rotation] = finishedPhase(tx) ?? [];
  if (cluster === undefined || rotation === undefined) return;
  const store = (rootCa: RootCa): void => tx.clusters.update({ ...cluster, rootCa });
  const { author, caCertPem, caDigest, caKeyPem, phase, startedAtMs } = rotation;
  if (phase === Phase.TRUST) store({ ...cluster.rootCa, rotation: { ...rotation, phase: Phase.ISSUE } });
  else if (phase === Phase.ISSUE) {
    const retiring = RootRotation.create({ phase: Phase.RETIRE, author, startedAtMs });
    store(withoutOldTokens(tx, { ...cluster.rootCa, caCertPem, caDigest, caKeyPem, rotation: retiring }, random));
  } else store({ ...cluster.rootCa, rotation: undefined });
}

function withoutOldTokens(tx: WriteTx, rootCa: RootCa, random: Random): RootCa {
  for (const token of tx.joinTokens.all())
    if (token.revokedBy === "") tx.joinTokens.update(revoked(token, "a rotation of the root CA"));
  return rotateTokens(rootCa, ["worker", "manager"], random);
}
