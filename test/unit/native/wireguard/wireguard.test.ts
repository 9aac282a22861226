// WireGuard's keys, its generic netlink messages, and the text protocol of wireguard-go.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Attribute, type ReceivedMessage, encodeAttributes } from "../../../../native/network/netlink-bytes.ts";
import type { NetworkJob } from "../../../../native/network/network.ts";
import { kernelWireguard } from "../../../../native/wireguard/kernel.ts";
import { generateWireguardKey, isWireguardKey, wireguardPublicKey } from "../../../../native/wireguard/keys.ts";
import { deviceOf, getDevice, setDevice } from "../../../../native/wireguard/netlink.ts";
import { checkReply, setRequest, stateOf } from "../../../../native/wireguard/uapi.ts";

const DEVICE = { family: 30, name: "wg0" };
/** Alice's keys from RFC 7748, section 6.1. */
const PRIVATE = "77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a";
const PUBLIC = "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a";
const base64 = (hex: string): string => Buffer.from(hex, "hex").toString("base64");
const bytes = (hex: string): Buffer => Buffer.from(hex.replaceAll(" ", ""), "hex");
const key = (number: number): string => base64(number.toString(16).padStart(64, "0"));

function received(attributes: readonly Attribute[]): ReceivedMessage {
  return { type: 30, flags: 2, sequence: 1, payload: Buffer.concat([Buffer.alloc(4), encodeAttributes(attributes)]) };
}

test("keys are X25519 in canonical base64", () => {
  assert.equal(wireguardPublicKey(base64(PRIVATE)), base64(PUBLIC));
  assert.ok(isWireguardKey(generateWireguardKey()));
  for (const text of ["", key(1).slice(0, -1), `${key(1)}\n`, base64("00")]) assert.ok(!isWireguardKey(text), text);
});

test("a change has the attributes of linux/wireguard.h", () => {
  const endpoint = { address: "192.0.2.1", port: 7_947 };
  const peers = [
    { publicKey: base64(PUBLIC), endpoint, keepaliveSeconds: 25, allowedIps: ["10.0.0.2/32"] },
    { publicKey: base64(PUBLIC), remove: true },
  ] as const;
  const [message, ...more] = setDevice(DEVICE, { privateKey: base64(PRIVATE), port: 7_947, peers });
  assert.deepEqual([message?.type, message?.header, more], [30, bytes("01010000"), []]);
  const expected = [
    `0800 0200 77673000  2400 0300 ${PRIVATE}  0600 0600 0b1f0000  a000 0880`,
    `6c00 0080  2400 0100 ${PUBLIC}  0800 0300 02000000  1400 0400 0200 1f0b c0000201 0000000000000000`,
    "0600 0500 19000000  2000 0980 1c00 0080  0600 0100 02000000  0800 0200 0a000002  0500 0300 20000000",
    `3000 0080  2400 0100 ${PUBLIC}  0800 0300 01000000`,
  ];
  assert.deepEqual(encodeAttributes(message?.attributes ?? []), bytes(expected.join("")));
  assert.deepEqual([getDevice(DEVICE).flags, getDevice(DEVICE).header], [0x300, bytes("00010000")]);
});

test("many peers and allowed IPs are split over messages, and joined again when read", () => {
  const ranges = Array.from({ length: 2_500 }, (_, at) => `fd00::${(at + 1).toString(16)}/128`);
  const peers = Array.from({ length: 1_500 }, (_, at) => ({
    publicKey: key(at),
    endpoint: { address: "2001:db8::1", port: at + 1 },
    allowedIps: at === 700 ? ranges : [`10.0.${at >> 8}.${at & 255}/32`],
    keepaliveSeconds: 25,
  }));
  const messages = setDevice(DEVICE, { port: 7_947, peers });
  assert.ok(messages.length > 3);
  // Requests and replies have the same attributes.
  const state = deviceOf(messages.map(({ attributes }) => received(attributes)));
  const unused = { lastHandshakeAtMs: 0, receivedBytes: 0, sentBytes: 0 };
  assert.deepEqual(state, { publicKey: "", port: 7_947, peers: peers.map((peer) => ({ ...peer, ...unused })) });
});

test("a dump has the device's public key, and each peer's handshake time and counters", () => {
  const peer: readonly Attribute[] = [
    [1, bytes(PUBLIC)],
    [6, bytes("0200000000000000 c0c62d0000000000")],
    [7, bytes("0000000001000000")],
    [8, bytes("0700000000000000")],
  ];
  const { peers, publicKey } = deviceOf([
    received([
      [4, bytes(PRIVATE)],
      [8, [[0, peer]]],
    ]),
  ]);
  assert.equal(publicKey, base64(PRIVATE));
  assert.deepEqual(
    peers.map((each) => [each.lastHandshakeAtMs, each.receivedBytes, each.sentBytes]),
    [[2_003, 2 ** 32, 7]],
  );
});

test("wireguard-go's requests leave out what does not change", () => {
  const publicKey = base64(PUBLIC);
  const peers = [
    { publicKey, endpoint: { address: "2001:db8::1", port: 1 }, allowedIps: [] },
    { publicKey, keepaliveSeconds: 0 },
    { publicKey, remove: true },
  ] as const;
  assert.deepEqual(setRequest({ port: 2, peers }).split("\n"), [
    ...["set=1", "listen_port=2", `public_key=${PUBLIC}`, "endpoint=[2001:db8::1]:1", "replace_allowed_ips=true"],
    ...[`public_key=${PUBLIC}`, "persistent_keepalive_interval=0", `public_key=${PUBLIC}`, "remove=true", "", ""],
  ]);
});

test("wireguard-go's replies are parsed, and errors never quote them", () => {
  const peer = `public_key=${PUBLIC}\nendpoint=[2001:db8::1]:1\nlast_handshake_time_sec=2\nallowed_ip=10.0.0.2/32\n`;
  const state = stateOf(`private_key=${PRIVATE}\nlisten_port=2\n${peer}errno=0\n\n`);
  assert.deepEqual([state.publicKey, state.port], [base64(PUBLIC), 2]);
  assert.deepEqual(state.peers, [
    {
      publicKey: base64(PUBLIC),
      endpoint: { address: "2001:db8::1", port: 1 },
      allowedIps: ["10.0.0.2/32"],
      keepaliveSeconds: 0,
      lastHandshakeAtMs: 2_000,
      receivedBytes: 0,
      sentBytes: 0,
    },
  ]);
  assert.deepEqual(stateOf(`${peer}errno=0\n\n`), { ...state, publicKey: "", port: 0 });
  assert.throws(() => checkReply("errno=-98\n\n"), { details: { errno: "EADDRINUSE" } });
  assert.throws(() => checkReply(`private_key=${PRIVATE}\n`), { message: "wireguard-go sent an incomplete reply" });
});

test("a kernel device is created by a name that the host cannot have, and follows a reloaded module", async () => {
  const sent: NetworkJob[] = [];
  let family = "1e00";
  const run = (jobs: readonly NetworkJob[]): Promise<ReceivedMessage[][]> => {
    sent.push(...jobs);
    return Promise.resolve([[{ ...received([[1, bytes(family)]]), type: 0x10 }]]);
  };
  const wireguard = await kernelWireguard({ run }, { name: "wg0", path: "/tunnel" });
  family = "1f00";
  await wireguard?.create(1_440, AbortSignal.timeout(1_000));
  assert.deepEqual(
    encodeAttributes(sent.find(({ into }) => into === "/tunnel")?.messages[0]?.attributes ?? []),
    bytes("09000300 77672564 00000000  08000400 a0050000  14001280 0d000100 77697265 67756172 64000000"),
  );
  await wireguard?.configure({ port: 7_947 }, AbortSignal.timeout(1_000));
  assert.equal(sent.at(-1)?.messages[0]?.type, 0x1f);
});
