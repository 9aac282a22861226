// The cluster in the JSON shape of Docker's Engine API.

import { X509Certificate } from "node:crypto";
import { NS_PER_MS } from "../../../../proto/base/units.ts";
import type { Cluster } from "../../../../proto/gen/objects.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { effectivePools } from "../../../../proto/model/network/pools.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import { unlessDefault } from "../../../../proto/model/task/log-driver.ts";
import { metaFields } from "../../../docker/json/objects.ts";
import { swarmSettingsJson } from "../../../docker/json/swarm/swarm-settings.ts";
import { type Json, compact } from "../../../docker/json/value.ts";

/** Omits the join tokens. */
export function clusterJson(cluster: Cluster): Readonly<Record<string, Json>> {
  const { id, meta, spec } = normalizeCluster(cluster);
  const pools = effectivePools(spec);
  const log = unlessDefault(spec.defaultLog);
  const { EncryptionConfig, Labels, Raft } = swarmSettingsJson(spec);
  return {
    ID: id,
    ...metaFields(meta),
    Spec: {
      Name: spec.name,
      Labels,
      Orchestration: { TaskHistoryRetentionLimit: spec.taskHistoryLimit ?? DEFAULTS.taskHistoryLimit },
      Raft,
      Dispatcher: { HeartbeatPeriod: (spec.heartbeatPeriodMs ?? DEFAULTS.heartbeatPeriodMs) * NS_PER_MS },
      CAConfig: { NodeCertExpiry: (spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs) * NS_PER_MS },
      TaskDefaults: log === undefined ? {} : { LogDriver: { Name: log.driver, ...compact({ Options: log.options }) } },
      EncryptionConfig,
    },
    TLSInfo: tlsInfoJson(cluster),
    RootRotationInProgress: false,
    DefaultAddrPool: pools.map(({ base }) => base),
    SubnetSize: pools[0]?.size ?? 0,
    DataPathPort: spec.dataPathPort || DEFAULTS.dataPathPort,
  };
}

export function tlsInfoJson(cluster: Cluster): Json {
  const root = new X509Certificate(normalizeCluster(cluster).rootCa.caCertPem);
  return {
    TrustRoot: root.toString(),
    CertIssuerSubject: subjectOf(root.raw).toString("base64"),
    CertIssuerPublicKey: root.publicKey.export({ type: "spki", format: "der" }).toString("base64"),
  };
}

/**
 * Returns the DER subject: the sixth element of tbsCertificate, after version, serial number, algorithm, issuer and
 * validity.
 */
function subjectOf(certificate: Buffer): Buffer {
  const element = (at: number): { readonly content: number; readonly end: number } => {
    const first = certificate.readUInt8(at + 1);
    const lengthBytes = Math.max(0, first - 0x80);
    const content = at + 2 + lengthBytes;
    return { content, end: content + (lengthBytes === 0 ? first : certificate.readUIntBE(at + 2, lengthBytes)) };
  };
  let start = element(element(0).content).content;
  for (let skipped = 0; skipped < 5; skipped++) start = element(start).end;
  return certificate.subarray(start, element(start).end);
}
