// Bundles Debian 13's HAProxy with its dynamic loader and libraries, so that it runs whichever C library the host has.

import {
  chmodSync,
  copyFileSync,
  existsSync,
  globSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { notFound } from "../../../proto/base/errors.ts";
import { type LicenseNotice, debianComponents, formatLicenses, sourceLocation } from "../demo-image/debian-licenses.ts";
import { runTool } from "../package/downloads.ts";
import { LICENSES_FILE_NAME } from "../package/licenses.ts";
import { SBOM_FILE_NAME, formatSbom } from "../sbom.ts";
import { ROOT } from "../target.ts";
import { type UnpackedPackage, unpackWithLibraries } from "./debian-suite.ts";

const SUITE = "trixie";
/** An older bundle is built again, so that packages get Debian's security updates. */
const AGE_MS_MAX = 24 * 3_600_000;
const WRAPPER = join(import.meta.dirname, "wrapper.sh");
/** glibc loads this itself when a thread exits. Lua's standard library and OpenSSL's default provider are built in. */
const LOADED_AT_RUN_TIME = ["libgcc_s.so.1"];

const COMMON_LICENSES = "/usr/share/common-licenses";
const ABOUT = "The directory haproxy contains unmodified files of this package. HAProxy is a separate program.";

/** Returns the directory of the bundle, which is cached. */
export function haproxyBundle(architecture: string, suite: string = SUITE): string {
  const name = suite === SUITE ? "haproxy" : `haproxy-${suite}`;
  const out = join(ROOT, "node_modules/.cache/tsswarm", `${name}-${architecture}`);
  if (isFresh(out)) return out;
  mkdirSync(dirname(out), { recursive: true });
  const dir = mkdtempSync(`${out}.`);
  try {
    writeBundle(join(dir, "bundle"), unpackWithLibraries({ name: "haproxy", architecture, suite, dir }));
    // Another process may have built it meanwhile, and be using it.
    if (isFresh(out)) return out;
    rmSync(out, { recursive: true, force: true });
    renameSync(join(dir, "bundle"), out);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  return out;
}

function isFresh(bundle: string): boolean {
  const builtAtMs = statSync(join(bundle, SBOM_FILE_NAME), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return builtAtMs > Math.max(Date.now() - AGE_MS_MAX, statSync(WRAPPER).mtimeMs);
}

/** wrapper.sh describes the layout. */
function writeBundle(out: string, packages: readonly UnpackedPackage[]): void {
  mkdirSync(join(out, "lib"), { recursive: true });
  for (const dir of [out, join(out, "lib")]) chmodSync(dir, 0o755);
  const used = new Set<UnpackedPackage>();
  const install = (pattern: string, name: string): string => {
    const [found] = packages.flatMap((from) => globSync(pattern, { cwd: from.root }).map((path) => ({ from, path })));
    if (found === undefined) throw notFound(`cannot bundle HAProxy: no package has ${pattern}`);
    used.add(found.from);
    copyFileSync(join(found.from.root, found.path), join(out, name));
    chmodSync(join(out, name), name.startsWith("lib/") ? 0o644 : 0o755);
    return join(out, name);
  };
  const program = install("usr/sbin/haproxy", "haproxy.bin");
  const loader = /ld-linux[\w.-]+/.exec(runTool("readelf", ["-p", ".interp", program]))?.[0] ?? "ld.so";
  install(`{usr/,}lib/*-linux-gnu/${loader}`, "tsswarm-haproxy");
  // The loop also visits the names that it adds.
  const libraries = new Set([...neededBy(program), ...LOADED_AT_RUN_TIME]);
  for (const name of libraries) {
    if (name === loader) continue;
    for (const needed of neededBy(install(`{usr/,}lib/*-linux-gnu/${name}`, `lib/${name}`))) libraries.add(needed);
  }
  const notices = haproxyLicenses([...used], packages);
  const components = notices.flatMap((notice) => notice.components);
  writeFileSync(join(out, LICENSES_FILE_NAME), formatLicenses(notices));
  writeFileSync(join(out, SBOM_FILE_NAME), formatSbom("tsswarm-haproxy", components));
  copyFileSync(WRAPPER, join(out, "haproxy"));
  chmodSync(join(out, "haproxy"), 0o755);
}

/** Returns the names of the libraries that an ELF file links to. */
export function neededBy(path: string): readonly string[] {
  return runTool("readelf", ["-dW", path]).match(/(?<=\(NEEDED\).*\[)[^\]]+/g) ?? [];
}

/**
 * The licenses and source locations of the bundled HAProxy and its libraries. `all` includes packages that only hold
 * another one's copyright file. Throws NotFound if a text is missing.
 */
function haproxyLicenses(used: readonly UnpackedPackage[], all: readonly UnpackedPackage[]): readonly LicenseNotice[] {
  const notices = used.map((from) => ({
    name: `${from.name} (Debian 13)`,
    components: debianComponents({ name: from.name, unpacked: from }, "debian-13"),
    texts: [`${ABOUT}\n${sourceLocation({ name: from.name, unpacked: from })}`, copyrightOf(from, all)],
  }));
  const cited = notices.flatMap(({ texts }) => texts.join("\n").match(/(?<=common-licenses\/)[\w.-]*\w/g) ?? []);
  const common = [...new Set(cited)].sort().map((name) => join(COMMON_LICENSES, name));
  return [...notices, ...common.map((path) => ({ name: path, texts: [read(path)], components: [] }))];
}

function copyrightOf({ name, root }: UnpackedPackage, all: readonly UnpackedPackage[]): string {
  const dir = join(root, "usr/share/doc", name);
  const owner = lstatSync(dir).isSymbolicLink() ? basename(readlinkSync(dir)) : name;
  return read(join(all.find((other) => other.name === owner)?.root ?? root, "usr/share/doc", owner, "copyright"));
}

function read(path: string): string {
  if (!existsSync(path)) throw notFound(`license file ${path} is missing and must ship with HAProxy`);
  return readFileSync(path, "utf8").trim();
}
