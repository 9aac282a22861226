// A manager's certificate authority for tests: a root, a store with the cluster, and a TLS listener that serves NodeCa.

import type { Clock } from "../../../proto/base/clock.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { NodeCaService } from "../../../proto/gen/ca.ts";
import { Cluster } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import { normalizeCluster } from "../../../proto/model/objects.ts";
import { RpcServer } from "../../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../../proto/rpc/tls-caller.ts";
import { type NodeRoleName, type TlsIdentity, serverCredentials } from "../../../proto/rpc/tls.ts";
import { newKeyAndRequest } from "../../../agent/identity/csr.ts";
import { Authority, type Root, createRoot } from "../../../manager/mechanisms/ca/authority.ts";
import { nodeCaHandlers } from "../../../manager/mechanisms/ca/handlers.ts";
import { rootCaObject } from "../../../manager/mechanisms/ca/tokens.ts";
import type { TunnelProbeDeps } from "../../../manager/mechanisms/ca/tunnel-probe.ts";
import { ACCESS } from "../../../manager/app/rpc/access.ts";
import type { Proposer } from "../../../manager/persistence/store/proposer.ts";
import { Store } from "../../../manager/persistence/store/store.ts";

export interface ClusterCa {
  readonly root: Root;
  readonly clusterId: string;
  readonly store: Store;
  readonly workerToken: string;
  readonly managerToken: string;
  /** Issues a certificate for a new key. */
  certify(subject: {
    readonly role: NodeRoleName;
    readonly nodeId?: string;
    readonly expiryMs?: number;
  }): Promise<TlsIdentity>;
}

export async function makeClusterCa(options: { readonly seed: number; readonly clock?: Clock }): Promise<ClusterCa> {
  const sources = { clock: options.clock ?? systemClock, random: seededRandom(options.seed) };
  const root = await createRoot(sources);
  const authority = await Authority.open(sources, root);
  const store = new Store({ now: () => sources.clock.now() });
  store.attach(immediate());
  const clusterId = newId(sources.random);
  const rootCa = rootCaObject(root, sources.random);
  await store.update((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: clusterId, rootCa }))));
  return {
    root,
    clusterId,
    store,
    workerToken: rootCa.joinTokenWorker,
    managerToken: rootCa.joinTokenManager,
    certify: async ({ role, nodeId = newId(sources.random), expiryMs = 3_600_000 }) => {
      const { keyPem, csrPem } = await newKeyAndRequest();
      const { certPem } = await authority.issue(csrPem, { role, nodeId, clusterId, expiryMs });
      return { certPem, keyPem, caPem: root.certPem };
    },
  };
}

export interface CaServer {
  readonly address: string;
  /** Sets the identity that the listener presents after the next reload. */
  use(identity: TlsIdentity): void;
  close(): Promise<void>;
}

/** Serves NodeCa on loopback with a manager certificate. */
export async function serveCa(
  ca: ClusterCa,
  clock: Clock = systemClock,
  probe: TunnelProbeDeps = {},
): Promise<CaServer> {
  let identity = await ca.certify({ role: "manager" });
  const credentials = serverCredentials(() => identity);
  const server = new RpcServer({ logger: silentLogger, callerOf: (call) => tlsCallerOf(call, clock) });
  const handlers = nodeCaHandlers({ ...probe, store: ca.store, clock, random: seededRandom(7), logger: silentLogger });
  server.add(NodeCaService, handlers, ACCESS.nodeCa);
  const port = await server.listenTls("127.0.0.1:0", credentials);
  return {
    address: `127.0.0.1:${port}`,
    use: (next) => {
      identity = next;
      credentials.reload();
    },
    close: () => server.close(100),
  };
}

/** A proposer that commits every change immediately and stores nothing. */
function immediate(): Proposer {
  let index = 0;
  return {
    propose: (_changes, onCommit) => {
      index += 1;
      onCommit(index);
      return Promise.resolve({ kind: "committed", index });
    },
  };
}
