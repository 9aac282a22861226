// Interprets --chown and --chmod. Names are resolved in the destination image, never on the host.

import { invalid } from "../../../proto/base/errors.ts";
import { headOf } from "../tree/content.ts";
import { type Directory, type Owner, resolve } from "../tree/node.ts";

const TABLE_BYTES_MAX = 16 * 1024 * 1024;
const ID_MAX = 0xffff_fffe;
const CLAUSE = /^([ugoa]*)((?:[-+=](?:[ugo]|[rwxXst]*))+)$/;
const WHO: Readonly<Record<string, number>> = { u: 0o4700, g: 0o2070, o: 0o1007, a: 0o7777 };
const WHAT: Readonly<Record<string, number>> = { r: 0o444, w: 0o222, x: 0o111, s: 0o6000, t: 0o1000 };
const SHIFTS: Readonly<Record<string, number>> = { u: 6, g: 3, o: 0 };

/**
 * Resolves user[:group], or returns an error message. Without a group, a user name gets its primary group and a numeric
 * user gets the same number.
 */
export function resolveOwner(root: Directory, text: string): Owner | string {
  const [user = "", group = "", ...rest] = text.split(":");
  if (rest.length > 0) return "expected user or user:group";
  const [uid, ownGid] = idsOf(root, "passwd", user || "0");
  if (uid === undefined) return `no such user in the image's /etc/passwd: ${user}`;
  const [gid] = group === "" ? [ownGid] : idsOf(root, "group", group);
  return gid === undefined ? `no such group in the image's /etc/group: ${group}` : { uid, gid };
}

function idsOf(root: Directory, table: "passwd" | "group", name: string): readonly (number | undefined)[] {
  const id = name === "root" ? 0 : idOf(name);
  if (id !== undefined) return [id, id];
  const { node } = resolve(root, ["etc", table]);
  const lines = node?.kind === "file" ? headOf(node.content, TABLE_BYTES_MAX).toString().split(/\r?\n/) : [];
  return (lines.find((line) => line.startsWith(`${name}:`)) ?? "").split(":", 4).slice(2).map(idOf);
}

function idOf(text: string): number | undefined {
  return /^\d+$/.test(text) && Number(text) <= ID_MAX ? Number(text) : undefined;
}

export type Chmod = (mode: number, isDirectory: boolean) => number;

/** Parses an octal mode or a symbolic one such as "u=rwX,go-w". An empty text leaves modes unchanged. */
export function readChmod(text: string): Chmod {
  if (/^0*[0-7]{1,4}$/.test(text)) return () => Number.parseInt(text, 8);
  const changes = (text === "" ? [] : text.split(",")).flatMap((clause) => {
    const [, who = "", actions] = (text.length > 200 ? null : CLAUSE.exec(clause)) ?? [];
    if (actions === undefined)
      throw invalid(
        `invalid chmod parameter: '${text.slice(0, 200)}'. it should be octal between 0 and 07777, or like u=rwX,go=rX`,
      );
    return actions.split(/(?=[-+=])/).map((action) => change(bitsOf(who || "a", WHO), action));
  });
  return (mode, isDirectory) => changes.reduce((now, next) => next(now, isDirectory), mode);
}

function change(mask: number, action: string): Chmod {
  const shift = SHIFTS[action.slice(1)];
  const named = bitsOf(action, WHAT);
  return (mode, isDirectory) => {
    const searched = action.includes("X") && (isDirectory || (mode & 0o111) !== 0) ? 0o111 : 0;
    const bits = mask & (shift === undefined ? named | searched : ((mode >> shift) & 7) * 0o111);
    if (action.startsWith("-")) return mode & ~bits;
    return (action.startsWith("=") ? mode & ~mask : mode) | bits;
  };
}

function bitsOf(letters: string, table: Readonly<Record<string, number>>): number {
  return letters.split("").reduce((bits, letter) => bits | (table[letter] ?? 0), 0);
}
