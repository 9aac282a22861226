// The root CA in the shape of Docker's Engine API. Docker's client follows a rotation by comparing each node's TLSInfo
// with the swarm's.

import { X509Certificate } from "node:crypto";
import { invalid } from "../../../../proto/base/errors.ts";
import type { RootRotationRequest } from "../../../../proto/gen/ca-rotation.ts";
import type { Cluster, Node, RootCa } from "../../../../proto/gen/objects.ts";
import { type StoredRoot, targetRoot, trustedRoots } from "../../../../proto/model/ca-rotation.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import type { Json } from "../../../docker/json/value.ts";

/** A client that leaves ForceRotate out, or sends it back unchanged, asks for no rotation. */
export function readRotation(spec: Fields, rootCa: RootCa): RootRotationRequest | undefined {
  const ca = spec.object("CAConfig");
  const request = {
    caCertPem: ca.string("SigningCACert"),
    caKeyPem: ca.string("SigningCAKey"),
    forceRotate: readForceRotate(spec),
  };
  const isForced = request.forceRotate !== 0 && request.forceRotate !== rootCa.forceRotate;
  return isForced || request.caCertPem !== "" || request.caKeyPem !== "" ? request : undefined;
}

export function readForceRotate(spec: Fields): number {
  return spec.object("CAConfig").integer("ForceRotate", { min: 0, max: Number.MAX_SAFE_INTEGER });
}

/** Docker can create a swarm with a given root. */
export function rejectInitialRoot(spec: Fields): void {
  if (spec.object("CAConfig").string("SigningCACert") === "") return;
  throw invalid("a new swarm cannot be given a root CA: rotate to it after creating the swarm");
}

/** As in Docker, a rotation changes the issuer at once and TrustRoot at its end. */
export function tlsInfoJson(cluster: Cluster): Json {
  const { rootCa } = normalizeCluster(cluster);
  return tlsInfo([rootCa], targetRoot(rootCa));
}

export function nodeTlsInfo(cluster: Cluster): (node: Node) => Json {
  const { rootCa } = normalizeCluster(cluster);
  const settled = tlsInfoJson(cluster);
  if (rootCa.rotation === undefined) return () => settled;
  const roots = trustedRoots(rootCa);
  return ({ certificate }) =>
    tlsInfo(
      roots.filter((root) => root === rootCa || certificate?.rootDigests.includes(root.caDigest)),
      roots.find(({ caDigest }) => caDigest === certificate?.issuerDigest) ?? rootCa,
    );
}

function tlsInfo(trusted: readonly StoredRoot[], issuer: StoredRoot): Json {
  const { publicKey, raw } = new X509Certificate(issuer.caCertPem);
  return {
    TrustRoot: trusted.map(({ caCertPem }) => new X509Certificate(caCertPem).toString()).join(""),
    CertIssuerSubject: subjectOf(raw).toString("base64"),
    CertIssuerPublicKey: publicKey.export({ type: "spki", format: "der" }).toString("base64"),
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
