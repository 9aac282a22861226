// Writes the command lines and the Compose file for what a user wants of a service.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { MOUNTS, type MountKind, PLAIN_IMAGE, SEED_ROW, type Scope, VOLUME_IMAGE, rowsFileOf } from "./mounts.ts";
import type { Sequence } from "./sequences.ts";
import type { Testbed } from "./testbed.ts";

export interface Settings {
  readonly replicas: number;
  /** A change replaces the tasks. */
  readonly release: string;
  readonly isDeclared: boolean;
  /** Whether the named volume has a size. */
  readonly hasSize: boolean;
}

/** Real tasks run this program. Modelled nodes act as it does. */
const PROGRAM = ["sh", "/journal/program.sh"];

export class Commands {
  readonly service: string;
  readonly #sequence: Sequence;
  readonly #bed: Testbed;
  readonly #mounts: readonly MountKind[];

  constructor(sequence: Sequence, bed: Testbed) {
    this.service = `${bed.name}_db`;
    this.#sequence = sequence;
    this.#bed = bed;
    this.#mounts = sequence.mounts.map((name) => MOUNTS[name]);
  }

  writeProjectFiles(): void {
    for (const { projectFile } of this.#mounts)
      if (projectFile !== undefined) this.#write(projectFile, `${SEED_ROW}\n`);
  }

  create(settings: Settings, name: string = this.service): readonly string[] {
    return [
      ...["service", "create", `--name=${name}`, `--replicas=${settings.replicas}`],
      ...["--constraint=node.role==worker", "--update-monitor=1s", "--rollback-monitor=1s"],
      ...this.#variables(settings).map((variable) => `--env=${variable}`),
      `--mount=type=bind,src=${this.#bed.dirs.journal},dst=/journal`,
      ...this.#mounts.flatMap((mount) => (mount.source ? `--mount=${this.#mountFlag(mount, settings)}` : [])),
      ...(settings.isDeclared ? this.#keepFlags() : []),
      ...[this.#image(), ...PROGRAM],
    ];
  }

  declare(): readonly string[] {
    const updates = this.#mounts.flatMap((mount) =>
      this.#sharing(mount).map((option) => `--mount-update=dst=${mount.target},${option}`),
    );
    return ["service", "update", ...updates, ...this.#keepFlags(), this.service];
  }

  addSize(settings: Settings): readonly string[] {
    return ["service", "update", `--mount-add=${this.#mountFlag(MOUNTS["named volume"], settings)}`, this.service];
  }

  run(flags: readonly string[]): readonly string[] {
    return ["service", "run", ...flags, this.service, ...PROGRAM, "run"];
  }

  /** Writes the Compose file. */
  deploy(settings: Settings): readonly string[] {
    const file = this.#write("compose.yml", JSON.stringify(this.#compose(settings)));
    const { name } = this.#bed;
    return this.#sequence.tool === "up" ? ["up", "-f", file, "-p", name] : ["stack", "deploy", "-c", file, name];
  }

  remove(): readonly string[] {
    const { name, projectDir } = this.#bed;
    const down = ["down", "-f", join(projectDir, "compose.yml"), "-p", name];
    return { service: ["service", "rm", this.service], stack: ["stack", "rm", name], up: down }[this.#sequence.tool];
  }

  #compose(settings: Settings): object {
    const { dirs } = this.#bed;
    const sources = this.#mounts.flatMap((mount) => (mount.source ? { mount, source: mount.source(dirs) } : []));
    const declared = {
      [`${this.#sequence.sharing.replace("-", "_")}_volumes`]: this.#targets("node"),
      shared_volumes: this.#targets("shared"),
      ...(this.#keepFlags().length > 0 && { anonymous_volumes: "keep" }),
    };
    const db = {
      image: this.#image(),
      command: PROGRAM,
      environment: this.#variables(settings),
      volumes: [
        `${dirs.journal}:/journal`,
        ...sources.map(({ mount, source }) => (source === "" ? mount.target : `${source}:${mount.target}`)),
      ],
      deploy: {
        replicas: settings.replicas,
        placement: { constraints: ["node.role==worker"] },
        update_config: { monitor: "1s" },
        rollback_config: { monitor: "1s" },
      },
      "x-tsswarm": {
        shared_storage: this.#mounts.flatMap(({ isDeclaredShared, target }) => (isDeclaredShared ? target : [])),
        ...(settings.isDeclared && declared),
      },
    };
    const volumes = sources
      .filter(({ source }) => isVolumeKey(source))
      .map(({ mount, source }) => [
        source,
        {
          ...(mount.scope === "slot" && { name: this.#volumeName(mount) }),
          driver_opts: this.#options(mount, settings),
        },
      ]);
    return { services: { db }, volumes: Object.fromEntries(volumes) as object };
  }

  #mountFlag(mount: MountKind, settings: Settings): string {
    const source = mount.source?.(this.#bed.dirs) ?? "";
    return [
      ...(isVolumeKey(source) ? [`src=${this.#volumeName(mount)}`] : source ? ["type=bind", `src=${source}`] : []),
      `dst=${mount.target}`,
      ...Object.entries(this.#options(mount, settings)).map(([key, value]) => `volume-opt=${key}=${value}`),
      ...(mount.isDeclaredShared ? ["shared-storage"] : []),
      ...(settings.isDeclared ? this.#sharing(mount) : []),
    ].join(",");
  }

  #volumeName({ scope, source }: MountKind): string {
    return `${this.#bed.name}_${source?.(this.#bed.dirs)}${scope === "slot" ? "{{.Task.Slot}}" : ""}`;
  }

  #options(mount: MountKind, { hasSize }: Settings): Readonly<Record<string, string>> {
    const { options } = hasSize && mount === MOUNTS["named volume"] ? MOUNTS["volume with a size"] : mount;
    return options?.(this.#bed.dirs) ?? {};
  }

  #variables({ release }: Settings): readonly string[] {
    return [`RELEASE=${release}`, `FILES=${this.#mounts.map(rowsFileOf).join(" ")}`];
  }

  #image(): string {
    return this.#mounts.includes(MOUNTS["image's VOLUME"]) ? VOLUME_IMAGE : PLAIN_IMAGE;
  }

  /** The option that lets several replicas use the mount, if it needs one. */
  #sharing({ scope }: MountKind): readonly string[] {
    return scope === "node" ? [this.#sequence.sharing] : scope === "shared" ? ["multi-writer"] : [];
  }

  #targets(wanted: Scope): readonly string[] {
    return this.#mounts.flatMap(({ scope, target }) => (scope === wanted ? target : []));
  }

  #keepFlags(): readonly string[] {
    return this.#mounts.some(({ scope }) => scope === "anonymous") ? ["--anonymous-volumes=keep"] : [];
  }

  #write(name: string, text: string): string {
    const path = join(this.#bed.projectDir, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    return path;
  }
}

function isVolumeKey(source: string): boolean {
  return /^\w/.test(source);
}
