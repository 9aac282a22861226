// Plans the recovery of a lost cluster, and creates the cluster that carries it out.

import { Readable } from "node:stream";
import { fetchClusterState, openFetchedState, planRecovery } from "../../../manager/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import { NodeCaService } from "../../../proto/gen/ca.ts";
import { type RecoverRequest, type RecoverResponse, RepositoryRequest } from "../../../proto/gen/local.ts";
import { nodeTrust } from "../../../proto/model/ca-rotation.ts";
import { type Repositories, wrongPassphrase } from "../../../proto/model/volume/repository.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { anonymousCredentials } from "../../../proto/rpc/tls.ts";
import { repositoryOf } from "../grpc/recovery-handlers.ts";
import type { SwarmNode } from "../node.ts";

const PROBE_MS = 3_000;

export async function recoverCluster(
  { node, repositories }: { readonly node: SwarmNode; readonly repositories: Repositories },
  request: RecoverRequest,
  signal: AbortSignal,
): Promise<RecoverResponse> {
  const { advertiseAddr, dryRun, listenAddr, rehearse, skip, source = RepositoryRequest.create() } = request;
  const { passphrase } = source;
  const header = { advertiseAddr, listenAddr, passphrase, apply: true };
  await node.checkCanRecover(header, signal);
  const wanted = { repository: repositoryOf(source), passphrase, ref: source.backupRef };
  const state = await fetchClusterState(repositories, wanted, signal).catch(wrongPassphrase(wanted.repository));
  const store = await openFetchedState(clock, state, passphrase);
  const [cluster] = store.view().clusters.all();
  if (!rehearse && cluster !== undefined) {
    const { nodes } = store.view();
    const addrs = nodes.all().flatMap(({ managerStatus }) => managerStatus?.addr || []);
    await Promise.all(addrs.map((addr) => checkLost({ addr, caPem: nodeTrust(cluster.rootCa).rootsPem }, signal)));
  }
  const plan = await planRecovery({ store, repositories, clock, random }, { ...wanted, state, rehearse, skip }, signal);
  if (!dryRun) {
    const repository =
      plan.needsKey && !rehearse
        ? await repositories.connect({ ...plan.repository, password: "" }, passphrase, signal)
        : plan.repository;
    await node.restore({ header, backup: Readable.from(state.chunks), recovery: { ...plan, repository } }, signal);
  }
  const { recovery, warnings } = plan;
  return { recovery, warnings, clusterId: state.clusterId, unlockKey: cluster?.autolock?.key ?? "" };
}

/** A new host may have the old address, so only a manager's certificate of this cluster counts. */
async function checkLost(
  manager: { readonly addr: string; readonly caPem: string },
  signal: AbortSignal,
): Promise<void> {
  const channel = tlsChannel(manager.addr, anonymousCredentials(manager));
  try {
    await createClient(NodeCaService, channel).getRootCaCertificate({}, { signal, timeoutMs: PROBE_MS });
  } catch (error) {
    signal.throwIfAborted();
    if (isSwarmError(error)) return;
    throw error;
  } finally {
    channel.close();
  }
  throw preconditionError(
    `a manager of this cluster is still running at ${manager.addr}: add --rehearse to test the recovery, run "tsswarm swarm init --force-new-cluster" there if it has lost its quorum, or shut it down`,
  );
}
