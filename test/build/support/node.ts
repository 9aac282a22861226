// An in-process builder with a real image store, real containers and no network. The image BASE is preloaded.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import {
  type BuildEvent,
  type BuildRequest,
  type Builder,
  CacheRecords,
  type ContainerEngine,
  type ContextSource,
  ImageStore,
  openBuilder,
} from "../../../agent/index.ts";
import { DEFAULT_PATH } from "../../../agent/container/spec/process.ts";
import type { UserNamespaces } from "../../../agent/container/userns/node.ts";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { type StorageDriver, openCgroups } from "../../../native/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import type { TarMember } from "../../../proto/base/tar-blocks.ts";
import { NEVER, openEngine } from "../../container/support/engine.ts";
import { pieces, statuses } from "../../container/support/image-archives.ts";
import { makeTestBed } from "../../container/support/tiny-root.ts";
import { testClient } from "../../support/registry/client.ts";
import { storage as defaultStorage } from "../../support/storage-driver.ts";
import { type ImageFiles, filesOf } from "./image-files.ts";

export const BASE = "base/busybox:1";

type Files = Readonly<Record<string, string | Omit<TarMember, "path">>>;
type Asked = Partial<BuildRequest> & { readonly files?: Files; readonly signal?: AbortSignal };

export interface Built {
  readonly id: string;
  /** The file-changing instructions that ran instead of coming from the cache. */
  readonly ran: readonly string[];
  /** The output of the RUN steps. */
  readonly log: string;
  readonly warnings: readonly string[];
  readonly files: () => Promise<ImageFiles>;
}

export interface BuildNode {
  readonly dir: string;
  readonly builder: Builder;
  readonly images: ImageStore;
  readonly engine: ContainerEngine;
  /** Builds an image named app. */
  readonly build: (dockerfile: string, asked?: Asked) => Promise<Built>;
  readonly close: () => Promise<void>;
}

const bed = makeTestBed();
const open = new Set<BuildNode["close"]>();

after(async () => {
  for (const close of open) await close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

interface NodeOptions {
  readonly cacheBytes?: number;
  readonly userns?: UserNamespaces;
  readonly storage?: StorageDriver;
}

export function buildNodeDir(name: string): string {
  return join(bed.base, name);
}

/** Reusing a name simulates a daemon restart. */
export async function openBuildNode(
  name: string,
  { cacheBytes, storage = defaultStorage, userns }: NodeOptions = {},
): Promise<BuildNode> {
  const dir = buildNodeDir(name);
  const common = { dir: join(dir, "build"), clock, logger, random };
  const records = new CacheRecords(common);
  const images = new ImageStore({
    storage,
    ...common,
    dir: join(dir, "images"),
    inUse: () => new Map(),
    keptLayers: () => records.layers(),
  });
  await records.open();
  await images.open(NEVER);
  if ((await images.find(BASE)) === undefined) await importBase(images, BASE, busyboxTar());
  const { close: closeEngine, engine } = await openEngine(bed, name, { storage, ...(userns && { userns }) });
  const builds = openBuilder({
    storage,
    ...common,
    records,
    images,
    engine,
    cacheBytes,
    cgroupParent: bed.cgroupParent,
    callLeader: () => Promise.resolve({ found: [], granted: true } as never),
    runDir: join(dir, "run"),
    registries: testClient().client,
    loginsFor: () => Promise.resolve([]),
    hostPlatform: { os: "linux", architecture: HOST_ARCHITECTURE, variant: "" },
  });
  const builder = await builds.builder();
  const close = async (): Promise<void> => {
    open.delete(close);
    closeEngine();
    await builder.cacheRecords();
    await builds.endBuilds();
    await images.close();
  };
  open.add(close);
  return {
    dir,
    builder,
    images,
    engine,
    close,
    build: (dockerfile, asked = {}) => build({ builder, images }, dockerfile, asked),
  };
}

async function build(
  { builder, images }: Pick<BuildNode, "builder" | "images">,
  Dockerfile: string,
  asked: Asked,
): Promise<Built> {
  const events: BuildEvent[] = [];
  const request: BuildRequest = {
    context: contextOf({ ...asked.files, Dockerfile }),
    dockerfile: { name: "" },
    output: { kind: "image", tags: ["app"] },
    ...asked,
    progress: (event) => {
      events.push(event);
      return asked.progress?.(event);
    },
  };
  const { imageId: id } = await builder.build(request, asked.signal ?? NEVER);
  const fresh = events.flatMap((event) =>
    event.kind === "done" && !event.isCached ? (event.step.instruction?.text ?? []) : [],
  );
  return {
    id,
    ran: fresh.filter((text) => /^(?:RUN|COPY|ADD|WORKDIR) /.test(text)),
    log: Buffer.concat(events.flatMap((event) => (event.kind === "log" ? [event.bytes] : []))).toString(),
    warnings: events.flatMap((event) => (event.kind === "warning" ? event.text : [])),
    files: () => filesOf(images, id),
  };
}

export function contextOf(files: Files): ContextSource {
  const members = Object.entries(files).map(([path, file]) => ({
    path,
    ...(typeof file === "string" ? { data: Buffer.from(file) } : file),
  }));
  return { kind: "tar", stream: pieces(writeTar(members)) };
}

export async function importBase(images: ImageStore, reference: string, tar: Uint8Array): Promise<void> {
  const config = { Env: [`PATH=${DEFAULT_PATH}`], Cmd: ["sh"] };
  await statuses(images.importTar({ reference, config, message: "" }, pieces(tar), NEVER));
}

/** Includes the directories and accounts that the conformance cases need. */
function busyboxTar(): Uint8Array {
  const applets = execFileSync("/bin/busybox", ["--list"], { encoding: "utf8" }).trim().split("\n");
  const users = [
    ["root", 0, "/root", "sh"],
    ["daemon", 1, "/usr/sbin", "false"],
    ["app", 1000, "/home/app", "sh"],
    ["nobody", 65_534, "/nonexistent", "false"],
  ];
  const passwd = users.map(([name, id, home, shell]) => `${name}:x:${id}:${id}:${name}:${home}:/bin/${shell}\n`);
  const groups = Object.entries({ root: 0, daemon: 1, staff: 50, app: 1000, nogroup: 65_534 }).map(
    ([name, id]) => `${name}:x:${id}:${name === "staff" ? "app" : ""}\n`,
  );
  return writeTar([
    ...Object.entries({ bin: 0o755, etc: 0o755, home: 0o755, root: 0o700, tmp: 0o1777, var: 0o755 }).map(
      ([path, mode]) => ({ path, mode, type: "5" }),
    ),
    { path: "bin/busybox", mode: 0o755, data: readFileSync("/bin/busybox") },
    ...applets
      .filter((name) => name !== "busybox")
      .map((name) => ({ path: `bin/${name}`, type: "2", linkPath: "busybox" })),
    { path: "etc/passwd", data: Buffer.from(passwd.join("")) },
    { path: "etc/group", data: Buffer.from(groups.join("")) },
  ]);
}
