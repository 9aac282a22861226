// A scripted registry that runs in the test process. Nodes reach it at an address on the lab's network.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type Socket, connect, createServer } from "node:net";
import { join } from "node:path";
import { Transform } from "node:stream";
import { switchNamespace } from "../../../deploy/lab/lab.ts";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import type { MockAccess } from "../../support/registry/mock-auth.ts";
import { type MockRegistry, startMockRegistry } from "../../support/registry/mock-registry.ts";
import { type SampleImage, sampleImage } from "../../support/registry/sample-image.ts";
import type { TestLab } from "./test-lab.ts";

/** The address of the lab's switch, which is not a node. */
const ADDRESS = "10.77.0.1";
const PORT = 5_000;

/** Listens in the lab and relays connections to the test's Unix socket. */
const RELAY = `
const net = require("node:net");
const [port, host, path] = process.argv.slice(1);
net.createServer((client) => {
  const server = net.connect(path);
  for (const end of [client, server]) end.on("error", () => (client.destroy(), server.destroy()));
  client.pipe(server).pipe(client);
}).listen(Number(port), host, () => console.log("listening"));
process.stdin.on("end", process.exit).resume();
`;

export interface LabRegistry {
  /** The host as it appears in image names. */
  readonly host: string;
  readonly mock: MockRegistry;
  /** The combined rate of all responses. Tests may change it. */
  bytesPerSecond: number;
  /** Stops listening until `up` is called. */
  down(): Promise<void>;
  up(): Promise<void>;
  close(): Promise<void>;
}

export async function startLabRegistry(
  lab: Pick<TestLab, "lab" | "scratch">,
  access?: MockAccess,
): Promise<LabRegistry> {
  const mock = await startMockRegistry(access === undefined ? {} : { access });
  const path = join(lab.scratch, "registry.sock");
  const { hostname, port } = new URL(mock.url);
  const line = { bytesPerSecond: Infinity };
  const inner = createServer((client) => {
    const server = connect(Number(port), hostname);
    const end = (socket: Socket, other: Socket): void => void socket.on("error", () => other.destroy());
    end(client, server);
    end(server, client);
    client.pipe(server).pipe(slowed(line)).pipe(client);
  }).listen(path);
  await once(inner, "listening");
  let relay: ReturnType<typeof spawn> | undefined;
  const up = async (): Promise<void> => {
    const inLab = [`--net=/run/netns/${switchNamespace(lab.lab.name)}`, "--", process.execPath, "-e", RELAY];
    const child = spawn("nsenter", [...inLab, String(PORT), ADDRESS, path], { stdio: ["pipe", "pipe", "inherit"] });
    relay = child;
    await once(child.stdout, "data");
  };
  const down = async (): Promise<void> => {
    if (relay === undefined) return;
    const ended = once(relay, "close");
    relay.kill("SIGKILL");
    relay = undefined;
    await ended;
  };
  await up();
  const close = async (): Promise<void> => {
    await down();
    inner.close();
    await mock.close();
  };
  return Object.assign(line, { host: `${ADDRESS}:${PORT}`, mock, down, up, close });
}

/** Limits a connection to the given rate. */
function slowed(line: { readonly bytesPerSecond: number }): Transform {
  return new Transform({
    highWaterMark: 16_384,
    transform: (piece: Buffer, _encoding, done) => {
      const ms = (piece.length / line.bytesPerSecond) * 1_000;
      if (ms < 1) done(null, piece);
      else setTimeout(() => done(null, piece), ms);
    },
  });
}

/** An image that runs until stopped and has its version in /version. `ballast` adds that many incompressible bytes. */
export function runningImage(version: string, ballast = 0): SampleImage {
  const busybox = { path: "bin/busybox", mode: 0o755, data: readFileSync("/bin/busybox") };
  const folders = ["bin", "dev", "etc", "proc", "sys", "tmp"].map((path) => ({ path, type: "5" }));
  const own = [
    { path: "version", data: Buffer.from(version) },
    { path: "ballast", data: randomBytes(ballast) },
  ];
  const layers = [writeTar([...folders, busybox]), writeTar(own)];
  return sampleImage({ layers, config: { Cmd: ["/bin/busybox", "sleep", "1000000"] } });
}
