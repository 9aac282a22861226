// Defines a local network: its stored form, the three predefined networks and the driver options. Pure.

import { sha256Hex } from "../../../proto/base/sha256.ts";
import { NetworkEntry } from "../../../proto/gen/networks.ts";
import { type IpamConfig, NetworkSpec } from "../../../proto/gen/specs.ts";
import { BRIDGE_DRIVER, HOST_DRIVER, MTU_OPTION, NULL_DRIVER } from "../../../proto/model/network/driver.ts";

export interface LocalNetworkRequest {
  readonly spec: NetworkSpec;
  /** Addresses excluded from allocation, keyed by the name of their owner. */
  readonly auxiliary: Readonly<Record<string, string>>;
}

export interface LocalNetwork extends LocalNetworkRequest {
  readonly id: string;
  readonly createdAtMs: number;
  /** Fully populated, IPv4 first. */
  readonly ipam: readonly IpamConfig[];
}

export const OPTION = {
  device: "com.docker.network.bridge.name",
  masquerade: "com.docker.network.bridge.enable_ip_masquerade",
  icc: "com.docker.network.bridge.enable_icc",
  hostIp: "com.docker.network.bridge.host_binding_ipv4",
} as const;

/** Prefix of generated bridge names. */
export const DEVICE_PREFIX = "tsnet";
const DEVICE_LENGTH = 15;
const ETHERNET_MTU = 1_500;

export const BRIDGE: LocalNetwork = predefined({ name: "bridge", driver: BRIDGE_DRIVER });
export const HOST: LocalNetwork = predefined({ name: "host", driver: HOST_DRIVER });
export const NONE: LocalNetwork = predefined({ name: "none", driver: NULL_DRIVER });

export function isPredefined({ id }: { readonly id: string }): boolean {
  return id === BRIDGE.id || id === HOST.id || id === NONE.id;
}

/** Converts to the form that cluster networks have on a node. */
export function entryOf({ id, ipam, spec }: LocalNetwork): NetworkEntry {
  const { driver, internal, name, options } = spec;
  return {
    ...NetworkEntry.create({ id, name, driver, internal, options }),
    subnets: ipam.map(({ subnet }) => subnet),
    gateways: ipam.map(({ gateway }) => gateway),
    mtu: Number(options[MTU_OPTION] ?? ETHERNET_MTU),
  };
}

export function bridgeOf({ id, options }: NetworkEntry): string {
  return options[OPTION.device] ?? `${DEVICE_PREFIX}${id}`.slice(0, DEVICE_LENGTH);
}

/** For options that default to true. */
export function isOff(value: string | undefined): boolean {
  return /^(0|f|false)$/i.test(value ?? "");
}

/** Returns a deterministic ID of 64 hex digits. */
export function idOf(...words: readonly string[]): string {
  return sha256Hex(words.join(" "));
}

function predefined(spec: { readonly name: string; readonly driver: string }): LocalNetwork {
  return { id: idOf("network", spec.name), createdAtMs: 0, spec: NetworkSpec.create(spec), ipam: [], auxiliary: {} };
}
