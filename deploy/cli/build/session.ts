// Serves the daemon's callbacks during a build: contexts, secrets, registry credentials and the exported result.

import { mkdirSync, realpathSync } from "node:fs";
import { invalid } from "../../../proto/base/errors.ts";
import { SESSION } from "../../../proto/buildkit/methods.ts";
import { sendDirectory } from "../../../proto/buildkit/send-directory.ts";
import { type Handler, streaming, unary } from "../../../proto/buildkit/server.ts";
import { GrpcError, STATUS } from "../../../proto/buildkit/error.ts";
import type { Chunk } from "../../../proto/gen/buildkit.ts";
import { registryOf } from "../../docker/credentials/registry-name.ts";
import { saveArchive } from "../archive-file.ts";
import type { Context } from "../context.ts";
import { storedCredentials } from "../registry/stored-credentials.ts";
import type { Sources } from "./files/sources.ts";
import { type Output } from "./values.ts";

export function sessionHandlers(
  context: Context,
  sources: Sources,
  secrets: ReadonlyMap<string, Uint8Array>,
): readonly Handler[] {
  return [
    streaming(SESSION.readFolder, async (call) => {
      const [name = ""] = call.metadata("dir-name");
      const list = requireProvided(sources.dirs.get(name), `context ${name}`);
      await sendDirectory(
        call,
        list({ paths: call.metadata("followpaths"), excludes: call.metadata("exclude-patterns") }),
      );
    }),
    streaming(SESSION.readArchive, async (call) => {
      for await (const data of requireProvided(sources.archive, "an archive")) {
        call.signal.throwIfAborted();
        await call.send({ data });
      }
    }),
    unary(SESSION.secret, ({ name }) => ({ data: requireProvided(secrets.get(name), `secret ${name}`) })),
    unary(SESSION.credentials, async ({ name }) => {
      const {
        username = "",
        password = "",
        identityToken = "",
      } = (await storedCredentials(context, registryOf(name))) ?? {};
      return identityToken === "" ? { username, secret: password } : { username: "", secret: identityToken };
    }),
  ];
}

export function outputHandlers(context: Context, output: Output): readonly Handler[] {
  if (output.kind !== "archive" && output.kind !== "folder") return [];
  const { kind, path } = output;
  if (path === "" && context.stdout.isTTY === true)
    throw invalid("refusing to write an archive to a terminal: add dest=PATH or redirect");
  const handler = streaming(SESSION.writeArchive, async (call) => {
    if (kind === "archive") return saveArchive(context, { path, doing: "write the output" }, bytesOf(call));
    const { unpack } = await import("../container/copy/unpack.ts");
    mkdirSync(path, { recursive: true });
    await unpack(bytesOf(call), { path: realpathSync(path), hasTop: false, keepsOwners: false });
  });
  return [handler];
}

export function requireProvided<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new GrpcError(STATUS.notFound, `${what} was not given to this build`);
  return value;
}

/** Rejects if the call was aborted, so that partial data is never treated as complete. */
export async function* bytesOf(
  call: AsyncIterable<Chunk> & { readonly signal: AbortSignal },
): AsyncGenerator<Uint8Array> {
  for await (const { data } of call) yield data;
  call.signal.throwIfAborted();
}
