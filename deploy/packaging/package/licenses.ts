// Collects the licenses of shipped third-party code: bundled npm packages, koffi, Node, and the Debian packages in the
// static binaries and the demo image. A package without a license is an error.

import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { preconditionError } from "../../../proto/base/errors.ts";
import { DASHBOARD_DIR } from "../dashboard.ts";
import { type LicenseNotice, formatLicenses } from "../demo-image/debian-licenses.ts";
import { SBOM_FILE_NAME, formatSbom, npmComponent } from "../sbom.ts";

/** The paths in source maps are relative to this directory, also in a copy of the bundle. */
const BUILT_IN = join(import.meta.dirname, "../../../dist");
const LICENSE_FILE_PATTERN = /^(licen[cs]e|notice|copying|copyright)/i;

/** This file ships next to the binaries, also in the npm package. */
export const LICENSES_FILE_NAME = "THIRD-PARTY-LICENSES";

/** Returns the licenses of the npm packages in the bundle at `dist`. */
export function licensesOfBundle(dist: string): readonly LicenseNotice[] {
  return [
    ...licensesOfSources([".", DASHBOARD_DIR].flatMap((dir) => sourcesOf({ dist, dir }))),
    ...unbundledPackages(join(dist, "node_modules")).map((dir) => readLicense(dir)),
  ];
}

/** Returns the licenses of the npm packages that a bundle's source files belong to. */
export function licensesOfSources(sources: readonly string[]): readonly LicenseNotice[] {
  return bundledPackages(sources).map(({ dir, files }) => readLicense(dir, files));
}

/** Writes the licenses file and the bill of materials. */
export function writeNotices(dir: string, all: readonly LicenseNotice[], packageName: string): void {
  const unique = [...new Map(all.map((terms) => [terms.name, terms])).values()];
  const text = `tsswarm is licensed under the Apache License 2.0 (see LICENSE). It includes third-party software under the following licenses:\n\n${formatLicenses(unique)}`;
  const components = all.flatMap((notice) => notice.components);
  writeFileSync(join(dir, LICENSES_FILE_NAME), text);
  writeFileSync(join(dir, SBOM_FILE_NAME), formatSbom(packageName, components));
}

interface BundledPackage {
  readonly dir: string;
  /** The package's files that are in the bundle. */
  readonly files: readonly string[];
}

/** Reads the source maps in one directory of the bundle. */
function sourcesOf({ dir, dist }: Readonly<Record<"dir" | "dist", string>>): readonly string[] {
  const maps = readdirSync(join(dist, dir)).filter((name) => name.endsWith(".map"));
  const sources = maps.flatMap(
    (name) =>
      (JSON.parse(readFileSync(join(dist, dir, name), "utf8")) as { readonly sources: readonly string[] }).sources,
  );
  return sources.map((source) => join(BUILT_IN, dir, source));
}

function bundledPackages(sources: readonly string[]): readonly BundledPackage[] {
  const files = Map.groupBy(
    [...new Set(sources)].sort(),
    (file) => /^.*\/node_modules\/(@[^/]+\/)?[^/@.][^/]*(?=\/)/.exec(file)?.[0],
  );
  // Drops tsswarm's own files, which belong to no package.
  files.delete(undefined);
  if (files.size === 0) throw preconditionError("cannot list the bundled packages: the bundle has no source maps");
  return [...files].map(([dir = "", own]) => ({ dir, files: own }));
}

/** Lists the packages that ship unbundled, such as "koffi" and "@koromix/koffi-linux-x64". */
function unbundledPackages(dir: string): readonly string[] {
  const names = readdirSync(dir).sort();
  return names.flatMap((name) => (name.startsWith("@") ? unbundledPackages(join(dir, name)) : [join(dir, name)]));
}

/** Reads a package's license files or, if it has none, the copyright headers of its source files. */
export function readLicense(dir: string, files: readonly string[] = []): LicenseNotice {
  const about = JSON.parse(readFileSync(join(dir, "package.json"), "utf8")) as Readonly<Record<string, string>>;
  const own = readdirSync(dir).filter((file) => LICENSE_FILE_PATTERN.test(file));
  const texts = own.map((file) => readFileSync(join(dir, file), "utf8").trim());
  const notices = texts.length > 0 ? [] : [...new Set(files.filter((file) => existsSync(file)).map(noticeOf))];
  const { name = basename(dir), version = "", license = "" } = about;
  const shown = [...texts, ...notices].filter((text) => text !== "");
  if (shown.length === 0 && license === "")
    throw preconditionError(`cannot ship ${dir}: it has no license information`);
  return {
    name: `${name} ${version} (${license})`,
    texts: shown,
    components: [npmComponent({ name, version, license })],
  };
}

function noticeOf(file: string): string {
  const [head = ""] = /^(\/\/[^\n]*\n|\s*\/\*[\s\S]*?\*\/)+/.exec(readFileSync(file, "utf8")) ?? [];
  return /copyright/i.test(head) ? head.replace(/^(\/\/|\/\*+| \*+\/?) ?/gm, "").trim() : "";
}
