// Reads a build context from the client, either as an archive or as a directory. For a directory, the client lists the
// selected entries and sends files on request.

import type { ContextSource, DirectoryTransfer, RemoteEntry } from "../../../../../agent/index.ts";
import { invalid, unavailable } from "../../../../../proto/base/errors.ts";
import type { ClientCall } from "../../../../../proto/buildkit/client.ts";
import { unixMode } from "../../../../../proto/buildkit/file-mode.ts";
import { SESSION } from "../../../../../proto/buildkit/methods.ts";
import { Packet, PacketType } from "../../../../../proto/gen/buildkit.ts";
import type { Session } from "./sessions.ts";

/** About 1,000,000 entries with typical name lengths. */
const LIST_BYTES_MAX = 256 * 1024 * 1024;
const ENTRY_BYTES = 160;

type Call = ClientCall<Packet, Packet>;

export function clientArchive({ client }: Session, url: URL, signal: AbortSignal): ContextSource {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    using call = client.open(SESSION.readArchive, {
      signal,
      metadata: { urlpath: [url.pathname], urlhost: [url.host] },
    });
    call.end();
    for await (const { data } of call) yield data;
  }
  return { kind: "tar", stream: pieces() };
}

export function clientDirectory({ client, sharedKey }: Session, name: string): ContextSource {
  return {
    kind: "remote",
    sharedKey: sharedKey === "" ? "" : `${sharedKey}:${name}`,
    async open({ paths, excludes }, signal) {
      const metadata = { "dir-name": [name], followpaths: paths, "exclude-patterns": excludes };
      const call = client.open(SESSION.readFolder, { signal, metadata });
      try {
        return transfer(call, await readList(call));
      } catch (error) {
        call[Symbol.dispose]();
        throw error;
      }
    },
  };
}

async function readList(call: Call): Promise<RemoteEntry[]> {
  const entries: RemoteEntry[] = [];
  let listBytes = 0;
  for (;;) {
    const { stat } = await next(call, PacketType.STAT);
    if (stat === undefined) return entries;
    listBytes += ENTRY_BYTES + stat.path.length + stat.linkPath.length;
    for (const [name, value] of Object.entries(stat.xattrs)) listBytes += ENTRY_BYTES + name.length + value.length;
    if (listBytes > LIST_BYTES_MAX)
      throw invalid(`the build context has too many files (over ${entries.length}): exclude some in .dockerignore`);
    entries.push({ ...stat, mode: unixMode(stat.mode), mtimeNs: BigInt(stat.mtimeNs) });
  }
}

function transfer(call: Call, entries: readonly RemoteEntry[]): DirectoryTransfer {
  let awaited = new Set<number>();
  return {
    entries,
    async *fetch(indexes) {
      awaited = new Set(indexes);
      // Not awaited: the client stops reading requests until its files are read. Sending never rejects.
      void requestFiles(call, [...awaited]);
      while (awaited.size > 0) {
        const { index, data } = await next(call, PacketType.DATA);
        if (!awaited.has(index)) throw invalid(`the client sent entry ${index}, which was not requested`);
        if (data.length === 0) awaited.delete(index);
        yield { index, data };
      }
    },
    async [Symbol.asyncDispose]() {
      // All files have arrived, so an error while closing does not matter.
      if (awaited.size === 0) await finish(call).catch(() => undefined);
      call[Symbol.dispose]();
    },
  };
}

async function requestFiles(call: Call, indexes: readonly number[]): Promise<void> {
  for (const index of indexes) await call.send(Packet.create({ type: PacketType.REQUEST, index }));
}

async function finish(call: Call): Promise<void> {
  await call.send(Packet.create({ type: PacketType.FINISH }));
  await call.finish();
}

async function next(call: Call, type: PacketType): Promise<Packet> {
  const read = await call[Symbol.asyncIterator]().next();
  if (read.done === true) throw unavailable("the client aborted the file transfer");
  if (read.value.type === type) return read.value;
  const why = read.value.type === PacketType.ERROR ? Buffer.from(read.value.data).toString() : "unexpected packet";
  throw invalid(`error from sender: ${why}`);
}
