// After a restore, updates the routes' password files with the passwords that a router reports from the lost cluster,
// which may be newer than the backup.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { sha256Hex } from "../../../../proto/base/sha256.ts";
import { decodeLeniently } from "../../../../proto/base/text-file.ts";
import { FileSpec } from "../../../../proto/gen/specs.ts";
import type { NormalizedFile, NormalizedFileVersion } from "../../../../proto/model/objects.ts";
import { parseHtpasswd } from "../../../../proto/model/routes/htpasswd.ts";
import { fileReferences } from "../../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { addFile, addVersion, currentVersion } from "../../secret-store/stored.ts";
import type { Mode } from "../../routing/protection/kept.ts";
import { INCOMPLETE, NO_USERS, REPORTED } from "../../routing/protection/restored.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";

export interface ReportedPasswords {
  /** The secret's name. */
  readonly name: string;
  readonly stack: string | undefined;
  readonly htpasswd: string;
  /** When the router's protection last changed. */
  readonly changedAtMs: number;
  /** Whether the stored routes name the secret, and not only the report. */
  readonly isNamed: boolean;
}

/** Returns the number of bytes written. */
export function keepPasswords(tx: WriteTx, reported: ReportedPasswords, mode: Mode): number {
  const { htpasswd, name, stack } = reported;
  if (parseHtpasswd(htpasswd).kind !== "valid") return 0;
  const [file] = tx.secrets.byName(name);
  if (file !== undefined && !mayChange(tx, file, reported, mode)) return 0;
  const text = mode === "replace" ? htpasswd : narrowed(tx, file && currentVersion(tx, file), htpasswd);
  if (text === undefined) return 0;
  const data = Buffer.from(text);
  const labels = stack !== undefined && name.startsWith(`${stack}_`) ? { [STACK_LABEL]: stack } : {};
  try {
    tx.nested(() => {
      const id = file?.id ?? sha256Hex(`${name} ${tx.atMs}`).slice(0, 25);
      if (file === undefined) addFile(tx, "secret", { id, spec: FileSpec.create({ name, labels }), data });
      else addVersion(tx, "secret", { id, spec: file.spec, data });
    });
    return data.length;
  } catch (error) {
    // The store has no room. Without its secret, a route admits nobody.
    if (isSwarmError(error)) return 0;
    throw error;
  }
}

function mayChange(view: ReadTx, file: NormalizedFile, reported: ReportedPasswords, mode: Mode): boolean {
  const [current, versions] = [currentVersion(view, file), view.fileVersions.byFile(file.id)];
  // A report that matches an earlier version of the secret is outdated, unless the router's protection changed after
  // the current version was made. A user has then returned to that content, as by removing the user who was added last.
  const isLater = reported.changedAtMs > (current?.meta.createdAtMs ?? 0);
  // A router may have received the file with its byte order mark, so both texts are decoded alike.
  const text = decodeLeniently(Buffer.from(reported.htpasswd));
  if (versions.some((each) => textOf(each) === text && (each.id === current?.id || !isLater))) return false;
  // A report must not turn another secret, such as a certificate, into a password file.
  if (!versions.some((each) => each.data.length === 0 || usersIn(textOf(each)).size > 0)) return false;
  if (mode === "replace" || reported.isNamed) return true;
  // Nor may a router choose one that tasks read.
  return !view.services.all().some(({ spec }) => fileReferences(spec.task.container).some(({ id }) => id === file.id));
}

/** Returns the passwords that both have, or undefined if `current` must stay. */
function narrowed(view: ReadTx, current: NormalizedFileVersion | undefined, htpasswd: string): string | undefined {
  if (current === undefined) return REPORTED + htpasswd;
  const text = textOf(current);
  const restoredAtMs = view.clusters.all()[0]?.restoredProtection?.restoredAtMs ?? Infinity;
  if (current.meta.createdAtMs > restoredAtMs && !text.startsWith(REPORTED)) return undefined;
  const [had, reported] = [usersIn(text), usersIn(htpasswd)];
  const both = [...had].filter(([user, hash]) => reported.get(user) === hash);
  if (had.size === 0 || (both.length === had.size && both.length === reported.size)) return undefined;
  const note = both.length < reported.size || text.startsWith(REPORTED + INCOMPLETE) ? INCOMPLETE : "";
  const result = REPORTED + note + (both.map(([user, hash]) => `${user}:${hash}\n`).join("") || NO_USERS);
  return result === text ? undefined : result;
}

function textOf({ data }: NormalizedFileVersion): string {
  return decodeLeniently(data);
}

function usersIn(text: string): ReadonlyMap<string, string> {
  const file = parseHtpasswd(text);
  return file.kind === "valid" ? file.users : new Map();
}
