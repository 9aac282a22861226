// Descriptions of nodes with and without WireGuard, for manager tests.

import { generateKeyPairSync } from "node:crypto";
import { NodeDescription } from "../../proto/gen/objects.ts";
import { type TunnelSupport, TunnelSupport_Implementation } from "../../proto/gen/tunnel.ts";
import { VERSION } from "../../proto/model/levels.ts";

export function newKey(): string {
  const { x = "" } = generateKeyPairSync("x25519").publicKey.export({ format: "jwk" });
  return Buffer.from(x, "base64url").toString("base64");
}

export function withWireGuard(hostname: string, change: Partial<TunnelSupport> = {}): NodeDescription {
  const tunnel = { implementation: TunnelSupport_Implementation.KERNEL, publicKey: newKey(), ...change };
  return NodeDescription.create({ hostname, engineVersion: VERSION, tunnel });
}

export function withoutWireGuard(hostname: string): NodeDescription {
  return NodeDescription.create({ hostname, engineVersion: VERSION, tunnel: {} });
}

export function olderNode(hostname: string): NodeDescription {
  return NodeDescription.create({ hostname, engineVersion: "0.2.0" });
}
