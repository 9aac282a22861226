// The text protocol of wireguard-go's configuration socket (https://www.wireguard.com/xplatform/). Pure.

import { unavailable } from "../../proto/base/errors.ts";
import { errnoError } from "../ffi.ts";
import { wireguardPublicKey } from "./keys.ts";
import type { PeerChange, PeerState, WireguardChange, WireguardEndpoint, WireguardState } from "./types.ts";

export const GET_REQUEST = "get=1\n\n";

type Line = readonly [key: string, value: string | number | undefined];

export function setRequest({ peers = [], port, privateKey }: WireguardChange): string {
  const lines: readonly Line[] = [
    ["set", 1],
    ["private_key", privateKey && hex(privateKey)],
    ["listen_port", port],
    ...peers.flatMap(peerLines),
  ];
  return `${lines.map(([key, value]) => (value === undefined ? "" : `${key}=${value}\n`)).join("")}\n`;
}

function peerLines({ allowedIps, endpoint, keepaliveSeconds, publicKey, remove }: PeerChange): readonly Line[] {
  const key: Line = ["public_key", hex(publicKey)];
  if (remove === true) return [key, ["remove", "true"]];
  const host = endpoint?.address.includes(":") === true ? `[${endpoint.address}]` : endpoint?.address;
  return [
    key,
    ["endpoint", endpoint && `${host ?? ""}:${endpoint.port}`],
    ["persistent_keepalive_interval", keepaliveSeconds],
    ["replace_allowed_ips", allowedIps && "true"],
    ...(allowedIps ?? []).map((range): Line => ["allowed_ip", range]),
  ];
}

/** Throws unless the reply is complete and reports success. The reply may contain the private key. */
export function checkReply(reply: string): void {
  const errno = /(?:^|\n)errno=-?(\d+)\n\n$/.exec(reply)?.[1];
  if (errno === undefined) throw unavailable("wireguard-go sent an incomplete reply");
  if (errno !== "0") throw errnoError(Number(errno), "wireguard-go rejected the request");
}

/** Parses the reply to GET_REQUEST. */
export function stateOf(reply: string): WireguardState {
  const [own = "", ...peers] = `\n${reply}`.split(/\n(?=public_key=)/);
  const [privateKey] = valuesOf(own, "private_key");
  return {
    publicKey: privateKey === undefined ? "" : wireguardPublicKey(base64(privateKey)),
    port: Number(valuesOf(own, "listen_port")[0] ?? 0),
    peers: peers.map(peerOf),
  };
}

function peerOf(text: string): PeerState {
  const number = (key: string): number => Number(valuesOf(text, key)[0] ?? 0);
  return {
    publicKey: base64(valuesOf(text, "public_key")[0] ?? ""),
    endpoint: valuesOf(text, "endpoint").map(endpointOf)[0],
    allowedIps: valuesOf(text, "allowed_ip"),
    keepaliveSeconds: number("persistent_keepalive_interval"),
    lastHandshakeAtMs: number("last_handshake_time_sec") * 1_000 + Math.floor(number("last_handshake_time_nsec") / 1e6),
    receivedBytes: number("rx_bytes"),
    sentBytes: number("tx_bytes"),
  };
}

function endpointOf(text: string): WireguardEndpoint {
  const at = text.lastIndexOf(":");
  return { address: text.slice(0, at).replace(/^\[|(%.*)?\]$/g, ""), port: Number(text.slice(at + 1)) };
}

function valuesOf(text: string, key: string): readonly string[] {
  return text.split("\n").flatMap((line) => (line.startsWith(`${key}=`) ? line.slice(key.length + 1) : []));
}

function hex(key: string): string {
  return Buffer.from(key, "base64").toString("hex");
}

function base64(key: string): string {
  return Buffer.from(key, "hex").toString("base64");
}
