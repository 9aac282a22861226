// Writes the files that every package format installs: the contents of the npm package, Node, HAProxy, the systemd
// units, shell completions and the settings for other programs. Only their paths differ between formats.

import { cpSync, mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { OLDEST_LEVEL, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { SHELLS } from "../../cli/completion/scripts.ts";
import { VERSION } from "../../version.ts";
import { formatLicenses } from "../demo-image/debian-licenses.ts";
import { SBOM_FILE_NAME, formatSbom, readSbom } from "../sbom.ts";
import { ROOT, type Target } from "../target.ts";
import { LICENSES_FILE_NAME } from "./licenses.ts";
import { writeNode } from "./node.ts";

/** The installation directory in the units in deploy/. */
const UNIT_PROGRAMS = "/opt/tsswarm";
/** Settings for the host's other programs. This directory represents "/" in every format. */
const HOST_FILES = join(ROOT, "deploy/host");
/** Source maps are only for debugging. The other two are rewritten below to include Node and HAProxy. */
const NOT_SHIPPED = new RegExp(`\\.map$|/${LICENSES_FILE_NAME}$|/${SBOM_FILE_NAME}$`);

export interface Build {
  readonly target: Target;
  /** The bundle for that target. */
  readonly dist: string;
  /** The directory of the HAProxy bundle for that target. */
  readonly haproxy?: string;
}

export interface PackageOptions {
  readonly build: Build;
  /** Orders the builds of one version. It is not in file names, so a rebuild replaces the earlier files. */
  readonly revision: string;
  /** The directory for the packages. */
  readonly out: string;
}

/** Absolute paths on the target host. */
export interface InstallPaths {
  readonly programs: string;
  readonly commands: string;
  readonly units: string;
  /** Completion files, by shell. */
  readonly completions: Readonly<Record<string, string>>;
}

/** `zsh` is the name of that shell's directory for completions. */
export function installPaths({ prefix, zsh }: Readonly<Record<"prefix" | "zsh", string>>): InstallPaths {
  return {
    programs: `${prefix}/lib/tsswarm`,
    commands: `${prefix}/bin`,
    units: `${prefix}/lib/systemd/system`,
    completions: {
      bash: `${prefix}/share/bash-completion/completions/tsswarm`,
      zsh: `${prefix}/share/zsh/${zsh}/_tsswarm`,
      fish: `${prefix}/share/fish/vendor_completions.d/tsswarm.fish`,
    },
  };
}

/** Writes the files under `root`, which represents the target's "/". */
export function writeInstallTree(root: string, paths: InstallPaths, { build, revision }: PackageOptions): void {
  const { target, dist, haproxy } = build;
  const programs = join(root, paths.programs);
  const { files } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    readonly files: readonly string[];
  };
  const copy = (from: string, name: string): void =>
    cpSync(from, join(programs, name), {
      recursive: true,
      dereference: true,
      filter: (path) => !NOT_SHIPPED.test(path),
    });
  for (const name of ["package.json", "LICENSE", ...files]) copy(name === "dist" ? dist : join(ROOT, name), name);
  const nodeLicenses = writeNode(target, { root, programs: paths.programs });
  for (const script of ["may-remove.sh", "unmount-volumes.sh"])
    cpSync(join(import.meta.dirname, script), join(programs, script));
  writeFile(join(programs, "package-version"), `${VERSION}-${revision}\n`);
  const components = [...readSbom(join(dist, SBOM_FILE_NAME)), ...nodeLicenses.flatMap((each) => each.components)];
  const terms = [readFileSync(join(dist, LICENSES_FILE_NAME), "utf8"), formatLicenses(nodeLicenses)];
  if (haproxy !== undefined) {
    copy(haproxy, "haproxy");
    components.push(...readSbom(join(haproxy, SBOM_FILE_NAME)));
    terms.push(readFileSync(join(haproxy, LICENSES_FILE_NAME), "utf8"));
  }
  writeFile(join(programs, LICENSES_FILE_NAME), terms.join("\n"));
  writeFile(join(programs, SBOM_FILE_NAME), formatSbom("tsswarm", components));
  for (const name of ["tsswarm", "tsswarmd"]) {
    mkdirSync(join(root, paths.commands), { recursive: true });
    const program = relative(paths.commands, join(paths.programs, "deploy/bin", name));
    symlinkSync(program, join(root, paths.commands, name));
  }
  for (const name of ["tsswarmd.service", "tsswarmd.socket", "tsswarm-shutdown.service"]) {
    const unit = readFileSync(join(ROOT, "deploy", name), "utf8").replaceAll(UNIT_PROGRAMS, paths.programs);
    writeFile(join(root, paths.units, name), unit);
  }
  for (const name of filesIn(HOST_FILES)) writeFile(join(root, name), readFileSync(join(HOST_FILES, name), "utf8"));
  for (const [shell, path] of Object.entries(paths.completions))
    writeFile(join(root, path), SHELLS[shell]?.script ?? "");
}

/** Lists everything below `dir` except directories, as sorted relative paths. */
export function filesIn(dir: string): readonly string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(dir, join(entry.parentPath, entry.name)))
    .sort();
}

/** Reads a script, and fills in the versions and the file of each line `. ./FILE`. Paths are relative to this directory. */
export function readScript(path: string, revision: string): string {
  const script = readFileSync(join(import.meta.dirname, path), "utf8")
    .replaceAll("@VERSION@", `${VERSION}-${revision}`)
    .replaceAll("@OLDEST@", firstReleaseOfLevel(OLDEST_LEVEL));
  return script.replaceAll(/^\. \.\/(\S+)\n/gm, (_, sourced: string) => readScript(sourced, revision));
}

export function writeFile(path: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
}
