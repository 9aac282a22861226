// Creates a cluster: the cluster object, with a new CA and join tokens, and its first manager node. One transaction
// writes both, so creation is atomic.

import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Cluster, ManagerStatus_Reachability, Node } from "../../../proto/gen/objects.ts";
import { ClusterSpec, NodeRole, NodeSpec, type NodeSpec_Availability, VolumePolicy } from "../../../proto/gen/specs.ts";
import { firstCertificate } from "../../../proto/model/ca-rotation.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { storedEncryption } from "../../../proto/model/network/encryption.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { newId } from "../../../proto/model/ids.ts";
import { normalizeCluster, normalizeNode } from "../../../proto/model/objects.ts";
import { storedSettings } from "../../../proto/model/swarm-settings.ts";
import { nextAutolock } from "../cluster/unlock-key.ts";
import { Authority, createRoot } from "../../mechanisms/ca/authority.ts";
import { rootCaObject } from "../../mechanisms/ca/tokens.ts";
import { validateClusterSpec, validateNodeSpec } from "../../mechanisms/validation/node.ts";
import { checkNewPools } from "../../mechanisms/validation/pools.ts";
import type { Store } from "../../persistence/store/store.ts";

export interface BootstrapRequest {
  /** A new id for the first node (proto/model/ids.ts). */
  readonly nodeId: string;
  /** If undefined, the defaults apply. */
  readonly spec: ClusterSpec | undefined;
  /** host:port where other nodes reach this manager. */
  readonly advertiseAddr: string;
  readonly availability: NodeSpec_Availability;
  /** Signing request for the first node's key. */
  readonly csrPem: string;
}

export interface BootstrapResult {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly certificatePem: string;
  readonly caCertificatePem: string;
  readonly certExpiresAtMs: number;
  readonly joinTokenWorker: string;
  /** Empty if autolock is off. */
  readonly unlockKey: string;
}

const CLUSTER_NAME = "default";

export async function bootstrap(
  deps: { readonly store: Store; readonly clock: Clock; readonly random: Random },
  request: BootstrapRequest,
): Promise<BootstrapResult> {
  const { store, clock, random } = deps;
  const spec = { ...(request.spec ?? ClusterSpec.create()), ...storedSettings(request.spec ?? {}) };
  const nodeSpec = { ...NodeSpec.create(), role: NodeRole.MANAGER, availability: request.availability };
  validateClusterSpec(spec);
  checkNewPools(spec.addressPools);
  validateNodeSpec(nodeSpec);
  const clusterId = newId(random);
  const root = await createRoot({ clock, random });
  const authority = await Authority.open({ clock, random }, root);
  const issued = await authority.issue(request.csrPem, {
    nodeId: request.nodeId,
    role: "manager",
    clusterId,
    expiryMs: spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs,
  });
  const rootCa = rootCaObject(root, random);
  const autolock = nextAutolock({}, { isOn: spec.autolock === true, rotate: false }, random);
  const managerStatus = {
    addr: request.advertiseAddr,
    leader: true,
    reachability: ManagerStatus_Reachability.REACHABLE,
  };
  await store.update((tx) => {
    if (tx.clusters.all().length > 0)
      throw preconditionError("this node's state already holds a cluster; leave it first");
    // Defaults are stored, so that a later release can change them for new clusters only.
    const onVolumeUnavailable = spec.onVolumeUnavailable || VolumePolicy.WAIT;
    const networkIsolation = spec.networkIsolation ?? true;
    const addressPools = spec.addressPools.length > 0 ? spec.addressPools : DEFAULTS.addressPools;
    const stored = {
      ...spec,
      ...storedEncryption(spec),
      name: spec.name || CLUSTER_NAME,
      onVolumeUnavailable,
      addressPools,
      networkIsolation,
    };
    const cluster = Cluster.create({ id: clusterId, migratedLevel: LEVEL });
    tx.clusters.create(normalizeCluster({ ...cluster, spec: stored, autolock, rootCa }));
    tx.nodes.create(
      normalizeNode({
        ...Node.create(),
        id: request.nodeId,
        spec: nodeSpec,
        role: NodeRole.MANAGER,
        managerStatus,
        unlockKeyGeneration: autolock?.generation,
        certExpiresAtMs: issued.notAfterMs,
        certificate: firstCertificate(rootCa, issued.keyHash),
      }),
    );
  });
  return {
    nodeId: request.nodeId,
    clusterId,
    certificatePem: issued.certPem,
    caCertificatePem: root.certPem,
    certExpiresAtMs: issued.notAfterMs,
    joinTokenWorker: rootCa.joinTokenWorker,
    unlockKey: autolock?.key ?? "",
  };
}
