// The routes for a container's files: docker cp, diff and export.

import { constants } from "node:fs";
import type { FileChange, PathInfo } from "../../../../native/index.ts";
import type { ChangedPath, PathStat } from "../../../docker/json/responses.ts";
import { type Headers, JSON_TYPE, prefetchFirst, empty, stream } from "../server/response.ts";
import type { Routes } from "../route.ts";

export const FILE_ROUTES: Routes = {
  "HEAD /containers/{ref}/archive": async ({ query, ref, signal }, { components: { engine, files } }) =>
    empty(200, statHeader(await files.stat(engine.find(ref), query.string("path"), signal))),

  "GET /containers/{ref}/archive": async ({ query, ref, signal }, { components: { engine, files } }) => {
    const [container, path] = [engine.find(ref), query.string("path")];
    const headers = { "Content-Type": "application/x-tar", ...statHeader(await files.stat(container, path, signal)) };
    return stream(await prefetchFirst(files.get(container, path, signal)), headers);
  },

  "PUT /containers/{ref}/archive": async ({ body, query, ref, signal }, { components: { engine, files } }) => {
    const how = { keepsKinds: query.boolean("noOverwriteDirNonDir"), isUsers: query.boolean("copyUIDGID") };
    await files.put(engine.find(ref), { ...how, path: query.string("path"), tar: body }, signal);
    return empty(200);
  },

  "GET /containers/{ref}/export": async ({ ref, signal }, { components: { engine, files } }) =>
    stream(await prefetchFirst(files.export(engine.find(ref), signal)), { "Content-Type": "application/octet-stream" }),

  "GET /containers/{ref}/changes": async ({ ref, signal }, { components: { engine, files } }) =>
    stream(await prefetchFirst(changesJson(files.changes(engine.find(ref), signal))), JSON_TYPE),
};

/** The type bits of Go's fs.FileMode. */
const KIND_BITS: Readonly<Record<number, number>> = {
  [constants.S_IFDIR]: 2 ** 31,
  [constants.S_IFLNK]: 2 ** 27,
  [constants.S_IFBLK]: 2 ** 26,
  [constants.S_IFCHR]: 2 ** 26 + 2 ** 21,
  [constants.S_IFIFO]: 2 ** 25,
  [constants.S_IFSOCK]: 2 ** 24,
};

function statHeader({ linkTarget, mode, modifiedAtMs, name, sizeBytes }: PathInfo): Headers {
  // In Go, setuid and setgid are bits 23 and 22, and sticky is bit 20.
  const goMode =
    (KIND_BITS[mode & constants.S_IFMT] ?? 0) + ((mode & 0o6000) << 12) + ((mode & 0o1000) << 11) + (mode & 0o777);
  const stat: PathStat = { name, size: sizeBytes, mode: goMode, mtime: new Date(modifiedAtMs).toJSON(), linkTarget };
  return { "X-Docker-Container-Path-Stat": Buffer.from(JSON.stringify(stat)).toString("base64") };
}

const CHANGE_KINDS = { changed: 0, added: 1, deleted: 2 };

/** Docker encodes an empty list as null. */
async function* changesJson(changes: AsyncIterable<readonly FileChange[]>): AsyncGenerator<string> {
  let before = "[";
  for await (const some of changes) {
    yield (
      before +
      some
        .map(({ kind, path }) => JSON.stringify({ Path: path, Kind: CHANGE_KINDS[kind] } satisfies ChangedPath))
        .join(",")
    );
    before = ",";
  }
  yield before === "[" ? "null\n" : "]\n";
}
