// Parses the --mount flags of a RUN: the fields that each type accepts, and their defaults. Pure.

import { posix } from "node:path";
import { invalid } from "../../../proto/base/errors.ts";
import { parseBytes } from "../../../proto/base/units.ts";
import type { ImageRunConfig } from "../../image/image-config.ts";
import type { InstructionOf } from "../dockerfile/types.ts";
import { absolute } from "./configure.ts";
import type { Access, Input, RunMount } from "./types.ts";
import type { Expander } from "./expander.ts";

const MOUNTS_MAX = 256;
const ID_MAX = 2 ** 32 - 2;
const ALIASES = new Map(
  Object.entries({ dst: "target", destination: "target", src: "source", readonly: "ro", readwrite: "rw" }),
);
const COMMON: readonly string[] = ["type", "target", "source", "id", "ro", "rw"];
const KEYS = new Map(
  Object.entries({
    bind: ["from"],
    cache: ["from", "sharing", "mode", "uid", "gid"],
    tmpfs: ["size"],
    secret: ["env", "required", "mode", "uid", "gid"],
    ssh: ["required", "mode", "uid", "gid"],
  }),
);

type Fields = ReadonlyMap<string, string>;

interface Mounts {
  readonly mounts: RunMount[];
  readonly inputs: Input<string>[];
}

export function readMounts({ mounts }: InstructionOf<"RUN">, config: ImageRunConfig, words: Expander): Mounts {
  if (mounts.length > MOUNTS_MAX) throw invalid(`too many mounts: the limit is ${MOUNTS_MAX} per RUN`);
  const all: Mounts = { mounts: [], inputs: [] };
  for (const written of mounts) {
    const mount = mountOf(fieldsOf(written, words), all);
    const target = mount.kind === "secret" && mount.target === "" ? "" : absolute(mount.target, config);
    if (target === "/") throw invalid(`invalid mount target "/": set target= on the ${mount.kind} mount`);
    all.mounts.push({ ...mount, target });
  }
  return all;
}

function fieldsOf(written: InstructionOf<"RUN">["mounts"][number], words: Expander): Fields {
  const fields = new Map<string, string>();
  for (const { key, value } of written) {
    const name = ALIASES.get(key) ?? key;
    if (value === undefined && !["ro", "rw", "required"].includes(name))
      throw invalid(`invalid field '${key}' must be a key=value pair`);
    fields.set(name, name === "from" ? (value ?? "") : words.one(value ?? "true"));
  }
  const type = (fields.get("type") ?? "bind").toLowerCase();
  const own = KEYS.get(type);
  if (own === undefined) throw invalid(`unsupported mount type "${type}": use one of ${[...KEYS.keys()].join(", ")}`);
  for (const key of fields.keys())
    if (!COMMON.includes(key) && !own.includes(key)) throw invalid(`unexpected key '${key}' for mount type '${type}'`);
  return fields.set("type", type);
}

function mountOf(fields: Fields, { inputs, mounts }: Mounts): RunMount {
  const {
    env = "",
    from = "",
    id = "",
    sharing = "shared",
    size = "0",
    source = "",
    target = "",
    type = "",
  } = Object.fromEntries(fields);
  const input = (): number => inputs.push({ from, paths: [source || "/"] }) - 1;
  const isWritable = flag(fields, "rw") ?? !(flag(fields, "ro") ?? type === "bind");
  const isRequired = flag(fields, "required") ?? false;
  switch (type) {
    case "tmpfs":
      return { kind: type, target, sizeBytes: parseBytes(size) };
    case "cache": {
      if (!/^(?:shared|private|locked)$/i.test(sharing)) throw invalid(`unsupported sharing value "${sharing}"`);
      const use = { isWritable, isShared: sharing.toLowerCase() === "shared", access: accessOf(fields, 0o755) };
      return {
        ...use,
        kind: type,
        target,
        id: id || posix.normalize(target),
        input: from === "" ? undefined : input(),
      };
    }
    case "secret": {
      const name = source || id || posix.basename(target);
      if (name === "") throw invalid("a secret mount needs an id= or a target=");
      const path = target || (env === "" ? `/run/secrets/${posix.basename(name)}` : "");
      return { kind: type, target: path, id: name, variable: env, isRequired, access: accessOf(fields, 0o400) };
    }
    case "ssh": {
      const path = target || `/run/buildkit/ssh_agent.${mounts.filter(({ kind }) => kind === "ssh").length}`;
      return { kind: type, target: path, id: id || "default", isRequired, access: accessOf(fields, 0o600) };
    }
    default:
      return { kind: "bind", target, input: input(), isWritable };
  }
}

function flag(fields: Fields, key: string): boolean | undefined {
  const value = fields.get(key);
  if (value === undefined) return undefined;
  if (!/^(?:1|t|true|0|f|false)$/i.test(value)) throw invalid(`invalid value for ${key}: ${value}`);
  return /^[1t]/i.test(value);
}

function accessOf(fields: Fields, usualMode: number): Access {
  const { gid = "0", mode = usualMode.toString(8), uid = "0" } = Object.fromEntries(fields);
  if (!/^0?[0-7]{1,4}$/.test(mode)) throw invalid(`invalid value ${mode} for mode`);
  for (const [key, value] of Object.entries({ uid, gid }))
    if (!/^\d+$/.test(value) || Number(value) > ID_MAX) throw invalid(`invalid value ${value} for ${key}`);
  return { mode: Number.parseInt(mode, 8), uid: Number(uid), gid: Number(gid) };
}
