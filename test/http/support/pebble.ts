// Runs pebble, Let's Encrypt's test CA, on loopback or on a lab's switch. Its own DNS server gives every name one
// address, except that names starting with "nowhere." have none.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Lab, nodeOf, switchNamespace } from "../../../deploy/lab/lab.ts";
import { runProgram } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { makeCertificates } from "../../support/registry/certificates.ts";
import { freePort } from "./ports.ts";
import { pebblePath } from "./programs.ts";

export interface PebbleOptions {
  /** Defaults to Debian 12's. */
  readonly program?: string;
  /** Of issued certificates. The default is five years. */
  readonly lifetimeSeconds?: number;
  /** HMAC keys in base64url by key ID. If set, accounts must be bound to one. */
  readonly eabKeys?: Readonly<Record<string, string>>;
  readonly rejectedNoncePercent?: number;
  /** Where challenges are requested. Defaults to 80. */
  readonly httpPort?: number;
  /** ADDRESS:PORT of a DNS server to use instead of its own. */
  readonly dnsServer?: string;
}

export interface Pebble {
  readonly directoryUrl: string;
  /** The CA of the directory's own TLS certificate, for --acme-ca. */
  readonly caFile: string;
  readonly caPem: string;
  /** The root of the certificates that it issues, for clients of routes. */
  readonly rootFile: string;
  readonly rootPem: string;
  /** For `swarm update`. They do not turn ACME on. */
  readonly flags: readonly string[];
  log(): string;
  /** The number of certificates that it has issued. */
  issued(): number;
  stop(): Promise<void>;
}

export const SWITCH_ADDRESS = "10.77.0.1";

/** Serves DNS over UDP and TCP, and supervises pebble, so that both end when the test's process does. */
const SUPERVISOR = `
const [address, port, ...words] = process.argv.slice(1);
function answer(query) {
  const end = query.indexOf(0, 12) + 5;
  const isKnown = query.toString("latin1", 13, 13 + query[12]) !== "nowhere";
  const count = Number(isKnown && query.readUInt16BE(end - 4) === 1);
  const record = count ? [192, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split(".").map(Number)] : [];
  const header = [query[0], query[1], 0x85, isKnown ? 0x80 : 0x83, 0, 1, 0, count, 0, 0, 0, 0];
  return Buffer.from([...header, ...query.subarray(12, end), ...record]);
}
const udp = require("node:dgram").createSocket("udp4");
udp.on("message", (query, from) => udp.send(answer(query), from.port, from.address)).bind(Number(port), "127.0.0.1");
require("node:net").createServer((socket) => socket.on("error", () => socket.destroy()).on("data", (data) => {
  const reply = answer(data.subarray(2));
  socket.write(Buffer.from([reply.length >> 8, reply.length & 255, ...reply]));
})).listen(Number(port), "127.0.0.1");
const pebble = require("node:child_process").spawn(words[0], words.slice(1), { stdio: ["ignore", 1, 2] });
pebble.on("exit", () => process.exit());
process.on("exit", () => pebble.kill());
process.stdin.resume().on("end", () => pebble.kill());
`;

/** Every name resolves to the `router` node. The lab's daemons reach pebble without a proxy. */
export async function startLabPebble(
  lab: Lab,
  options: PebbleOptions & { readonly router?: string } = {},
): Promise<Pebble> {
  const enter = ["nsenter", `--net=/run/netns/${switchNamespace(lab.name)}`];
  await runProgram([...enter, "ip", "link", "set", "lo", "up"]);
  const target = nodeOf(lab, options.router ?? "m1").address;
  return start({ enter, address: SWITCH_ADDRESS, target, ports: [14_000, 15_000, 8_053] }, options);
}

/** Every name resolves to 127.0.0.1. */
export async function startLocalPebble(options: PebbleOptions & { readonly httpPort: number }): Promise<Pebble> {
  const ports = [await freePort(), await freePort(), await freePort()];
  return start({ enter: [], address: "127.0.0.1", target: "127.0.0.1", ports }, options);
}

async function start(
  where: { enter: readonly string[]; address: string; target: string; ports: readonly number[] },
  options: PebbleOptions,
): Promise<Pebble> {
  const { address, enter, target } = where;
  const [port, managementPort, dnsPort] = where.ports;
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-pebble-"));
  const save = (name: string, content: string): Promise<string> =>
    writeFile(join(dir, name), content).then(() => join(dir, name));
  const { caPem, server } = await makeCertificates({ names: [address] });
  const caFile = await save("ca.pem", caPem);
  const pebble = {
    listenAddress: `${address}:${port}`,
    managementListenAddress: `${address}:${managementPort}`,
    certificate: await save("cert.pem", server.certPem),
    privateKey: await save("key.pem", server.keyPem),
    httpPort: options.httpPort ?? 80,
    certificateValidityPeriod: options.lifetimeSeconds,
    externalAccountBindingRequired: options.eabKeys !== undefined,
    externalAccountMACKeys: options.eabKeys,
  };
  const config = await save("config.json", JSON.stringify({ pebble }));
  const words = [
    options.program ?? pebblePath(),
    "-config",
    config,
    "-dnsserver",
    options.dnsServer ?? `127.0.0.1:${dnsPort}`,
  ];
  const [program = "", ...rest] = [...enter, process.execPath, "-e", SUPERVISOR, target, String(dnsPort), ...words];
  const env = {
    PATH: process.env["PATH"],
    PEBBLE_VA_NOSLEEP: "1",
    PEBBLE_AUTHZREUSE: "0",
    PEBBLE_WFE_NONCEREJECT: String(options.rejectedNoncePercent ?? 0),
  };
  const child = spawn(program, rest, { env });
  let log = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data: Buffer) => (log += data.toString()));
  const stop = (): Promise<void> => end(child).then(() => rm(dir, { recursive: true, force: true }));
  const directoryUrl = `https://${address}:${port}/dir`;
  const get = async (url: string): Promise<string | undefined> => {
    const ran = await runProgram([...enter, "curl", "-sfm5", "--noproxy", "*", "--cacert", caFile, url]);
    return ran.code === 0 ? ran.stdout : undefined;
  };
  try {
    const rootPem = await eventually(
      async () => (await get(directoryUrl)) && get(`https://${address}:${managementPort}/roots/0`),
      () => `pebble starts: ${log}`,
    );
    return {
      directoryUrl,
      caFile,
      caPem,
      rootPem,
      stop,
      rootFile: await save("root.pem", rootPem),
      flags: ["--acme-directory", directoryUrl, "--acme-ca", caFile],
      log: () => log,
      issued: () => log.split("Issued certificate serial").length - 1,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function end(child: ChildProcess): Promise<void> {
  child.stdin?.end();
  if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
}
