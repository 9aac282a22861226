// Helper origins: one that serves local data, and a wrapper that reports whether an origin was used.

import { notFound } from "../../../proto/base/errors.ts";
import type { Origin } from "../content.ts";

/** Serves blobs only. `read` returns the full content of a blob. */
export function localOrigin(read: (digest: string) => AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Origin {
  return {
    name: "this node",
    repository: undefined,
    manifest: (digest) => Promise.reject(notFound(`manifest ${digest} not found on this node`)),
    blob: async function* ({ digest }, { from }) {
      let skip = from;
      for await (const piece of read(digest)) {
        if (piece.length > skip) yield piece.subarray(skip);
        skip = Math.max(0, skip - piece.length);
      }
    },
  };
}

/** Calls `onUse` whenever the origin delivers data. */
export function withUseTracking(origin: Origin, onUse: () => void): Origin {
  return {
    name: origin.name,
    repository: origin.repository,
    manifest: async (digest, signal) => {
      const manifest = await origin.manifest(digest, signal);
      onUse();
      return manifest;
    },
    blob: async function* (blob, range, signal) {
      for await (const piece of origin.blob(blob, range, signal)) {
        onUse();
        yield piece;
      }
    },
  };
}
