// Builds the demo images as a reproducible docker-archive, without a network or daemon. The layers are Debian's static
// BusyBox and a small HTTP server. The two tags differ only in VERSION, which makes an update visible. This runs at
// bundle time only.

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { preconditionError } from "../../../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { type LicenseNotice, debianLicenses, formatLicenses } from "./debian-licenses.ts";
import { type TarMember, writeTar } from "./tar-writer.ts";

export interface DemoImageOptions {
  /** The output directory, created if missing. */
  readonly outDir: string;
  /** A statically linked BusyBox. Defaults to Debian's busybox-static. */
  readonly busyboxPath?: string;
  /** The static HTTP server. Defaults to the one built in native/. */
  readonly httpdPath?: string;
  /** The architecture of both programs. Defaults to the host's. */
  readonly architecture?: string;
  /** The licenses of both programs. Defaults to those of the host's packages. */
  readonly licenses?: readonly LicenseNotice[];
}

const NAME = "tsswarm/demo";
const HOST_BUSYBOX = "/bin/busybox";
const VERSIONS = ["1", "2"];
const BUILT_HTTPD = fileURLToPath(new URL("../../../native/build/httpd", import.meta.url));
/** 2026-01-01T00:00:00Z. Every timestamp in the image is fixed, so that the build is reproducible. */
const BUILT_AT_S = 1_767_225_600;

/** Writes tsswarm/demo:1 and tsswarm/demo:2 to `<outDir>/demo-image.tar` and returns that path. */
export function buildDemoImage(options: DemoImageOptions): Promise<string> {
  return Promise.try(() => {
    const busybox = program(options.busyboxPath ?? HOST_BUSYBOX, "install the Debian package busybox-static");
    const httpd = program(options.httpdPath ?? BUILT_HTTPD, "run npm run setup, which builds it");
    const { architecture = HOST_ARCHITECTURE, licenses = debianLicenses() } = options;
    // A BusyBox for another architecture cannot be run. Debian builds the same applets for all of them.
    const applets = appletsOf(architecture === HOST_ARCHITECTURE ? busybox : HOST_BUSYBOX);
    const layers = [baseLayer(busybox, applets, licenses), writeTar([file("httpd", readFileSync(httpd), 0o755)])];
    mkdirSync(options.outDir, { recursive: true });
    const path = join(options.outDir, "demo-image.tar");
    writeFileSync(path, archive(layers, architecture));
    return path;
  });
}

function program(path: string, fix: string): string {
  if (!existsSync(path)) throw preconditionError(`${path} is missing; ${fix}.`);
  return path;
}

function appletsOf(busybox: string): readonly string[] {
  return execFileSync(busybox, ["--list"], { encoding: "utf8" })
    .split("\n")
    .filter((name) => /^[\w.[-]+$/.test(name) && name !== "busybox")
    .sort();
}

/** A minimal root file system: BusyBox with its applet links, accounts and a few directories. */
function baseLayer(busybox: string, applets: readonly string[], licenses: readonly LicenseNotice[]): Buffer {
  return writeTar([
    ...["bin", "dev", "etc", "proc", "root", "sys", "usr", "var"].map((name) => directory(name, 0o755)),
    directory("tmp", 0o1777),
    { path: "usr/bin", type: "2", linkPath: "../bin", mode: 0o777, mtimeS: BUILT_AT_S },
    file("bin/busybox", readFileSync(busybox), 0o755),
    ...applets.map((name) => ({
      path: `bin/${name}`,
      type: "2",
      linkPath: "busybox",
      mode: 0o777,
      mtimeS: BUILT_AT_S,
    })),
    file("etc/passwd", "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n"),
    file("etc/group", "root:x:0:\nnogroup:x:65534:\n"),
    ...["usr/share", "usr/share/doc"].map((name) => directory(name, 0o755)),
    file("usr/share/doc/copyright", formatLicenses(licenses)),
  ]);
}

function directory(path: string, mode: number): TarMember {
  return { path, type: "5", mode, mtimeS: BUILT_AT_S };
}

function file(path: string, content: string | Uint8Array, mode = 0o644): TarMember {
  return { path, data: Buffer.from(content as string), mode, mtimeS: BUILT_AT_S };
}

/** The `docker save` format: layers, image configurations and a manifest. */
function archive(layers: readonly Buffer[], architecture: string): Buffer {
  const digests = layers.map((layer) => sha256Hex(layer));
  const images = VERSIONS.map((version) => {
    const config = Buffer.from(JSON.stringify({ architecture, ...configuration(version, digests) }));
    return { name: `${NAME}:${version}`, config, path: `${sha256Hex(config)}.json` };
  });
  const manifest = images.map((image) => ({
    Config: image.path,
    RepoTags: [image.name],
    Layers: digests.map((digest) => `${digest}/layer.tar`),
  }));
  return writeTar([
    ...layers.map((layer, index) => file(`${digests[index] ?? ""}/layer.tar`, layer)),
    ...images.map((image) => file(image.path, image.config)),
    file("manifest.json", JSON.stringify(manifest)),
  ]);
}

function configuration(version: string, digests: readonly string[]): object {
  const created = new Date(BUILT_AT_S * 1000).toISOString();
  return {
    os: "linux",
    created,
    config: {
      Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", `VERSION=${version}`],
      Cmd: ["/httpd"],
      ExposedPorts: { "80/tcp": {} },
      StopSignal: "SIGTERM",
      Labels: { "org.opencontainers.image.title": "tsswarm demo", "org.opencontainers.image.version": version },
    },
    rootfs: { type: "layers", diff_ids: digests.map((digest) => `sha256:${digest}`) },
    history: digests.map(() => ({ created })),
  };
}
