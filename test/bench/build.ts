// Compares POST /build with the classic builder of Debian's dockerd and with Debian's buildah, in interleaved rounds.
// buildah reads a directory, so tsswarm's time in that comparison includes packing it with tar. Then compares
// `tsswarm build` with buildx and the BuildKit in dockerd 28.5.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { containersTool } from "../build/support/podman.ts";
import { startDockerd } from "../docker/support/dockerd.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { cachePath } from "../support/setup-cache.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { Docker } from "./support/docker.ts";
import { inTurns } from "./support/interleave.ts";
import { run } from "./support/run.ts";

/** Setup downloads it if micromamba is installed. */
const BUILDX = cachePath("buildx/bin/docker-buildx");
const STEPS = 10;
const FILES = 10_000;
const FOLDERS = 100;
const FROM = "FROM tsswarm/demo:1\n";
const MIXED = [
  "ENV A=b",
  "WORKDIR /app",
  "COPY a .",
  "RUN cp a c",
  "COPY b .",
  "RUN cp b d",
  "RUN touch e",
  "LABEL a=b",
  "EXPOSE 80",
  'CMD ["true"]',
];

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "build", workers: 0 },
    async (lab) => {
      const ours = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
      const rows = await Docker.with((docker) => steps(ours, docker, signal), signal, { runsContainers: true });
      const folder = mkdtempSync(join(tmpdir(), "tsswarm-bench-build-"));
      try {
        return [...rows, await manyFiles(ours, folder), ...(await besideBuildKit(lab, folder, signal))];
      } finally {
        rmSync(folder, { recursive: true });
      }
    },
    signal,
  );

async function steps(ours: ApiClient, docker: Docker, signal: AbortSignal): Promise<readonly BenchRow[]> {
  await docker.run(["load", "--input", demoImage()], signal);
  const both = [ours, new ApiClient(docker.socket)];
  const rivals = (lines: string, usesCache: boolean): ((round: number) => Promise<number>)[] => {
    const tar = writeTar([{ path: "Dockerfile", data: Buffer.from(FROM + lines) }, { path: "a" }, { path: "b" }]);
    return both.map(
      (api) => (round) =>
        timed(async () => {
          const ran = await build(api, tar, usesCache);
          if (round > 0) assert.equal(ran, usesCache ? 0 : STEPS);
        }),
    );
  };
  const peer_name = "dockerd";
  return [
    await inTurns({ what: "ten steps, all cached", peer_name, runs: 31 }, rivals(MIXED.join("\n"), true)),
    await inTurns({ what: "ten RUN true", peer_name, runs: 7 }, rivals("RUN true\n".repeat(STEPS), false)),
  ];
}

function manyFiles(ours: ApiClient, folder: string): Promise<BenchRow> {
  const context = join(folder, "context");
  for (let n = 0; n < FOLDERS; n++) mkdirSync(join(context, `d${n}`), { recursive: true });
  for (let n = 0; n < FILES; n++) writeFileSync(join(context, `d${n % FOLDERS}/f${n}`), `${n}\n`.repeat(20));
  const rivals = [
    () => build(ours, execFileSync("tar", ["-cC", context, "."], { maxBuffer: Infinity }), false),
    () => containersTool("buildah", join(folder, "buildah"), ["bud", "--no-cache", "-t", "app", context]),
  ].map((action) => (round: number) => {
    // A different layer each round, so that neither store has it.
    writeFileSync(join(context, "Dockerfile"), `FROM scratch\nCOPY . /round${round}\n`);
    execFileSync("sync");
    return timed(action);
  });
  return inTurns({ what: "COPY of 10,000 small files", peer_name: "buildah", runs: 5 }, rivals);
}

/** Both CLIs read the context from a directory. It reuses the one of `manyFiles`. */
async function besideBuildKit(lab: BenchLab, folder: string, signal: AbortSignal): Promise<readonly BenchRow[]> {
  if (!existsSync(BUILDX)) return [];
  const [small, large] = [join(folder, "small"), join(folder, "context")];
  mkdirSync(small);
  for (const name of ["a", "b"]) writeFileSync(join(small, name), "");
  const dockerd = await startDockerd();
  const clients = [
    [join(BIN_DIR, "tsswarm"), { TSSWARM_HOST: `unix://${labNodePaths(lab.lab.name, "m1").socket}` }],
    [BUILDX, { DOCKER_HOST: `unix://${dockerd.socket}`, DOCKER_CONFIG: join(folder, "config") }],
  ] as const;
  const compare = (
    what: string,
    context: string,
    dockerfile: (round: number) => string,
    ...flags: string[]
  ): Promise<BenchRow> =>
    inTurns(
      { what, peer_name: "BuildKit", runs: 5 },
      clients.map(([program, env]) => (round) => {
        writeFileSync(join(context, "Dockerfile"), dockerfile(round));
        execFileSync("sync");
        const words = [program, "build", "--progress=plain", "-t", "app", ...flags, context];
        return run(words, { env: { ...process.env, ...env } }, signal);
      }),
    );
  try {
    return [
      await compare("CLI: ten steps, all cached", small, () => FROM + MIXED.join("\n")),
      await compare("CLI: ten RUN true", small, () => FROM + "RUN true\n".repeat(STEPS), "--no-cache"),
      await compare("CLI: COPY of 10,000 small files", large, (round) => `FROM scratch\nCOPY . /cli${round}\n`),
    ];
  } finally {
    await dockerd.stop();
  }
}

/** Returns the number of steps that ran in containers. */
async function build(api: ApiClient, tar: Uint8Array, usesCache: boolean): Promise<number> {
  const { text } = await api.call(`POST /build?t=app&nocache=${!usesCache}`, tar);
  assert.match(text, /Successfully tagged/);
  return text.split("Running in").length - 1;
}

async function timed(action: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await action();
  return performance.now() - startedMs;
}
