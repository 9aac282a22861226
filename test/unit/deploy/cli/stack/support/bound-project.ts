// The project "shop" in a temporary directory, which the CLI deploys to a fake cluster.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { Readable } from "node:stream";
import type { TestContext } from "node:test";
import { type ImageVolumes, type Mount } from "../../../../../../proto/gen/specs.ts";
import { hasEnded } from "../../../../../../proto/model/service/stack.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { ProjectDisk } from "./project-disk.ts";

const ROUNDS_MAX = 5_000;

/** By service, its `volumes` or all of its keys. */
type Services = Readonly<Record<string, object>>;

export class BoundProject {
  cluster: StackCluster = new StackCluster();
  /** Replaces calls of the cluster. */
  control: CommandSetup["control"] = {};
  /** What every image name resolves to. */
  digest = "";
  /** The entries of each uploaded archive, by digest. */
  readonly uploads: Map<string, readonly string[]> = new Map();
  readonly disk: ProjectDisk;
  dir: string;
  isRemote = false;
  env: Readonly<Record<string, string>> = {};
  /** Undefined if the image cannot be looked up. */
  imageVolumes: ImageVolumes | undefined = { paths: [] };

  constructor(t: TestContext, services: Services, files: Readonly<Record<string, string>> = {}) {
    const home = realpathSync(mkdtempSync(join(tmpdir(), "binds-")));
    // The node syncs its whole file system, which is instant in memory.
    const node = mkdtempSync("/dev/shm/binds-");
    for (const dir of [home, node]) t.after(() => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));
    this.disk = new ProjectDisk(node);
    this.dir = join(home, "shop");
    this.edit(services);
    this.write(files);
  }

  write(files: Readonly<Record<string, string>>, dir: string = this.dir): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(dir, name)), { recursive: true });
      writeFileSync(join(dir, name), text);
    }
  }

  serviceWrites(volume: string, files: Readonly<Record<string, string>>): void {
    this.write(files, this.disk.dirOf(volume));
  }

  /** The content of each regular file in the cluster's copy. */
  filesIn(volume: string): Record<string, string> {
    const dir = this.disk.dirOf(volume);
    const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = files.map(({ name, parentPath }) => join(parentPath, name));
    return Object.fromEntries(paths.map((path) => [relative(dir, path), readFileSync(path, "utf8")]));
  }

  /** Each service takes one line, from line 2. */
  edit(services: Services, rest = ""): void {
    const lines = Object.entries(services).map(
      ([name, keys]) =>
        `  ${name}: ${JSON.stringify({ image: `${name}:1`, ...(Array.isArray(keys) ? { volumes: keys } : keys) })}\n`,
    );
    this.write({ "compose.yml": `services:\n${lines.join("")}${rest}` });
  }

  tryUp(...flags: readonly string[]): Promise<CommandOutcome> {
    return this.run(["up", "-f", join(this.dir, "compose.yml"), "-p", "shop", ...flags]);
  }

  async up(...flags: readonly string[]): Promise<string> {
    const { code, err, out } = await this.tryUp(...flags);
    assert.equal(code, 0, err);
    return err + out;
  }

  down(...flags: readonly string[]): Promise<CommandOutcome> {
    return this.run(["down", "-f", join(this.dir, "compose.yml"), "-p", "shop", ...flags]);
  }

  stackDeploy(...flags: readonly string[]): Promise<CommandOutcome> {
    return this.run(["stack", "deploy", "-c", join(this.dir, "compose.yml"), ...flags, "shop"]);
  }

  config(): Promise<CommandOutcome> {
    return this.run(["stack", "config", "-c", join(this.dir, "compose.yml")]);
  }

  deployed(...flags: readonly string[]): Promise<CommandOutcome> {
    return this.run(["stack", "config", "--deployed", "shop", ...flags]);
  }

  /** Describes each mount as "SOURCE[/SUBPATH]:TARGET[:ro]". */
  mounts(service: string): readonly string[] {
    return this.mountsOf(service).map(({ readOnly, source, target, volumeSubpath }) =>
      [source + (volumeSubpath && `/${volumeSubpath}`), target, ...(readOnly ? ["ro"] : [])].join(":"),
    );
  }

  mountsOf(service: string): readonly Mount[] {
    return this.cluster.service(`shop_${service}`).spec.task.container.mounts;
  }

  /** What was uploaded for the service's first mount. */
  sent(service: string): readonly string[] | undefined {
    const [mount] = this.mountsOf(service);
    return this.uploads.get((mount?.image ?? mount?.volumeSeed)?.digest ?? "");
  }

  run(words: readonly string[], input = ""): Promise<CommandOutcome> {
    const { cluster, disk, imageVolumes: volumes, uploads } = this;
    cluster.compare = (query) => disk.answer(query);
    return runCommand(words, {
      env: { DOCKER_CONFIG: "/nonexistent", HOME: "/home/ann", PWD: this.dir, ...this.env },
      isRemote: this.isRemote,
      stdin: Readable.from([Buffer.from(input)]),
      local: {
        resolveImage: () => Promise.resolve({ digest: this.digest, platforms: [], warning: "", volumes }),
        async *storeFiles(messages) {
          const input = Buffer.concat(
            (await Array.fromAsync(messages)).flatMap(({ part }) => (part?.$case === "chunk" ? [part.value] : [])),
          );
          const lines = execFileSync("tar", ["tv"], { input, encoding: "utf8" }).trim().split("\n");
          const names = lines
            .slice(1)
            .filter((line) => line.includes(" files/"))
            .map((line) => line.replace(/^.* files\/|\/$/g, "") + (line.startsWith("d") ? "/" : ""));
          const digest = `sha256:${String(uploads.size + 1).padStart(64, "0")}`;
          uploads.set(digest, names.sort());
          disk.store(digest, input);
          yield { digest };
        },
      },
      control: {
        ...cluster.client,
        ...this.control,
        async *replicateFiles({ digest }) {
          yield await Promise.resolve({ found: uploads.has(digest) });
        },
        async *watchDeployment(request, options) {
          const { fake } = cluster;
          const isBusy = (): boolean =>
            !fake.view.deployments.all().every(hasEnded) ||
            fake.view.volumeJobs.all().some(({ work }) => work?.$case === "settle");
          for (let round = 0; isBusy(); round += 1) {
            assert.ok(round < ROUNDS_MAX, "the deployment does not end");
            if (!fake.run() && !fake.step()) fake.nowMs += 1_000;
            await disk.follow(fake);
          }
          yield* cluster.client.watchDeployment(request, options);
        },
      },
    });
  }
}
