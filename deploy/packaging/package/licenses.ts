// Collects the licenses of shipped third-party code: bundled npm packages, koffi, Node, and the Debian packages in the
// static binaries and the demo image. A package without a license is an error.

import { existsSync, readFileSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { SwarmError } from "../../../proto/base/errors.ts";
import { DASHBOARD_DIR } from "../dashboard.ts";
import { type LicenseNotice, formatLicenses } from "../demo-image/debian-licenses.ts";

/** The paths in source maps are relative to this directory, also in a copy of the bundle. */
const BUILT_IN = join(import.meta.dirname, "../../../dist");
const LICENSE_FILE_PATTERN = /^(licen[cs]e|notice|copying|copyright)/i;

/** This file ships next to the binaries, also in the npm package. */
export const LICENSES_FILE_NAME = "THIRD-PARTY-LICENSES";

/** Returns the licenses of everything in the bundle at `dist`. `debian` covers its static binaries. */
export function licensesOfBundle(dist: string, debian: readonly LicenseNotice[]): string {
  const sources = [".", DASHBOARD_DIR].flatMap((dir) => sourcesOf({ dist, dir }));
  return formatAll([
    ...bundledPackages(sources).map(({ dir, files }) => readLicense(dir, files)),
    ...unbundledPackages(join(dist, "node_modules")).map((dir) => readLicense(dir, [])),
    ...debian,
  ]);
}

/** Returns the licenses of the npm packages that a bundle's source files belong to. */
export function licensesOfSources(sources: readonly string[]): string {
  return formatAll(bundledPackages(sources).map(({ dir, files }) => readLicense(dir, files)));
}

function formatAll(all: readonly LicenseNotice[]): string {
  const unique = [...new Map(all.map((terms) => [terms.name, terms])).values()];
  return `tsswarm is licensed under the Apache License 2.0 (see LICENSE). It includes third-party software under the following licenses:\n\n${formatLicenses(unique)}`;
}

/** Returns the license of a package that ships unbundled, such as Node in the archive and the Debian package. */
export function licensesOfPackage(dir: string): string {
  return formatLicenses([readLicense(dir, [])]);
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
  if (files.size === 0)
    throw new SwarmError("FailedPrecondition", "cannot list the bundled packages: the bundle has no source maps");
  return [...files].map(([dir = "", own]) => ({ dir, files: own }));
}

/** Lists the packages that ship unbundled, such as "koffi" and "@koromix/koffi-linux-x64". */
function unbundledPackages(dir: string): readonly string[] {
  const names = readdirSync(dir).sort();
  return names.flatMap((name) => (name.startsWith("@") ? unbundledPackages(join(dir, name)) : [join(dir, name)]));
}

/** Reads a package's license files or, if it has none, the copyright headers of its source files. */
function readLicense(dir: string, files: readonly string[]): LicenseNotice {
  const about = JSON.parse(readFileSync(join(dir, "package.json"), "utf8")) as Readonly<Record<string, string>>;
  const own = readdirSync(dir).filter((name) => LICENSE_FILE_PATTERN.test(name));
  const texts = own.map((name) => readFileSync(join(dir, name), "utf8").trim());
  const notices = texts.length > 0 ? [] : [...new Set(files.filter((file) => existsSync(file)).map(noticeOf))];
  const license = about["license"] ?? "";
  const shown = [...texts, ...notices].filter((text) => text !== "");
  if (shown.length === 0 && license === "")
    throw new SwarmError("FailedPrecondition", `cannot ship ${dir}: it has no license information`);
  return { name: `${about["name"] ?? basename(dir)} ${about["version"] ?? ""} (${license})`, texts: shown };
}

function noticeOf(file: string): string {
  const [head = ""] = /^(\/\/[^\n]*\n|\s*\/\*[\s\S]*?\*\/)+/.exec(readFileSync(file, "utf8")) ?? [];
  return /copyright/i.test(head) ? head.replace(/^(\/\/|\/\*+| \*+\/?) ?/gm, "").trim() : "";
}
