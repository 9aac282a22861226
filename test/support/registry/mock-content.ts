// The mock registry's content and its distribution protocol responses. Sockets and authentication are handled
// elsewhere.

import { createHash, randomUUID } from "node:crypto";
import type { SampleImage } from "./sample-image.ts";

export interface SeenRequest {
  readonly method: string;
  /** The path and query as received. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Buffer;
}

export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
  readonly body: Buffer;
  /**
   * An injected failure. After the body, "cut" breaks the connection and "hang" stalls. Instead of a response,
   * "silence" sends nothing and "reset" breaks the connection.
   */
  readonly then?: "cut" | "hang" | "silence" | "reset";
  /** With "hang", receives a function that sends more bytes. */
  readonly onHang?: (write: (bytes: Buffer) => void) => void;
}

export function reply(status: number, headers: Reply["headers"] = {}, body: string | Buffer = ""): Reply {
  return { status, headers, body: Buffer.from(body as string) };
}

/** An error response in the registry format. */
export function errorReply(status: number, code: string, message: string, detail?: unknown): Reply {
  const body = JSON.stringify({ errors: [{ code, message, detail }] });
  return reply(status, { "content-type": "application/json" }, body);
}

export class MockContent {
  /** By digest, per repository. */
  readonly #blobs = new Map<string, Map<string, Buffer>>();
  readonly #manifests = new Map<string, Map<string, { readonly type: string; readonly bytes: Buffer }>>();
  readonly #tags = new Map<string, Map<string, string>>();
  /** The uploaded bytes by upload path, which changes with every request. */
  readonly #uploads = new Map<string, Buffer>();

  add(repository: string, tag: string, image: SampleImage): void {
    for (const blob of image.blobs) of(this.#blobs, repository).set(blob.digest, blob.bytes);
    for (const { digest, mediaType, bytes } of image.manifests)
      of(this.#manifests, repository).set(digest, { type: mediaType, bytes });
    of(this.#tags, repository).set(tag, image.root.digest);
  }

  blob(repository: string, digest: string): Buffer | undefined {
    return this.#blobs.get(repository)?.get(digest);
  }

  /** By tag or digest. */
  manifest(repository: string, name: string): { readonly type: string; readonly bytes: Buffer } | undefined {
    const digest = this.#tags.get(repository)?.get(name) ?? name;
    return this.#manifests.get(repository)?.get(digest);
  }

  forget(repository: string, digest: string): void {
    this.#blobs.get(repository)?.delete(digest);
    this.#manifests.get(repository)?.delete(digest);
  }

  answer(request: SeenRequest): Reply {
    const url = new URL(request.path, "http://mock");
    if (url.pathname === "/v2/_catalog")
      return reply(200, {}, JSON.stringify({ repositories: [...this.#tags.keys()].sort() }));
    const match = /^\/v2\/(?:(.+)\/(manifests|blobs|tags)\/(.*))?$/.exec(url.pathname);
    if (match === null) return reply(404);
    const [, repository, kind, rest = ""] = match;
    if (repository === undefined) return reply(200, {}, "{}");
    if (kind === "tags") return this.#tagList(repository, url);
    if (kind === "manifests") return this.#manifestCall(repository, rest, request);
    return rest.startsWith("uploads/")
      ? this.#upload(repository, url, request)
      : this.#getBlob(repository, rest, request);
  }

  #tagList(repository: string, url: URL): Reply {
    const known = this.#tags.get(repository);
    if (known === undefined) return errorReply(404, "NAME_UNKNOWN", "repository name not known to registry");
    const last = url.searchParams.get("last") ?? "";
    const count = Number(url.searchParams.get("n") ?? 100);
    const left = [...known.keys()].sort().filter((tag) => tag > last);
    const tags = left.slice(0, count);
    const next = `/v2/${repository}/tags/list?n=${count}&last=${tags.at(-1) ?? ""}`;
    return reply(200, left.length > tags.length ? { link: `<${next}>; rel="next"` } : {}, JSON.stringify({ tags }));
  }

  #manifestCall(repository: string, name: string, { method, headers, body }: SeenRequest): Reply {
    if (method === "PUT")
      return this.#putManifest(repository, name, { type: String(headers["content-type"]), bytes: body });
    const found = this.manifest(repository, name);
    if (found === undefined) return errorReply(404, "MANIFEST_UNKNOWN", "manifest unknown", { Tag: name });
    return reply(200, { "content-type": found.type, "docker-content-digest": digestOf(found.bytes) }, found.bytes);
  }

  #putManifest(repository: string, name: string, manifest: { readonly type: string; readonly bytes: Buffer }): Reply {
    const { config, layers = [] } = JSON.parse(String(manifest.bytes)) as {
      readonly config?: { readonly digest: string };
      readonly layers?: readonly { readonly digest: string; readonly urls?: readonly string[] }[];
    };
    const wanted = [...(config === undefined ? [] : [config]), ...layers.filter(({ urls }) => urls === undefined)];
    const missing = wanted.filter(({ digest }) => this.blob(repository, digest) === undefined);
    if (missing.length > 0) {
      const errors = missing.map(({ digest }) => ({
        code: "MANIFEST_BLOB_UNKNOWN",
        message: "blob unknown to registry",
        detail: { digest },
      }));
      return reply(400, { "content-type": "application/json" }, JSON.stringify({ errors }));
    }
    const digest = digestOf(manifest.bytes);
    of(this.#manifests, repository).set(digest, manifest);
    if (!name.includes(":")) of(this.#tags, repository).set(name, digest);
    return reply(201, { "docker-content-digest": digest, location: `/v2/${repository}/manifests/${digest}` });
  }

  #getBlob(repository: string, digest: string, { headers }: SeenRequest): Reply {
    const blob = this.blob(repository, digest);
    if (blob === undefined) return errorReply(404, "BLOB_UNKNOWN", "blob unknown to registry", digest);
    const from = Number(/^bytes=(\d+)-$/.exec(String(headers["range"]))?.[1] ?? 0);
    const known = { "content-type": "application/octet-stream", "docker-content-digest": digest };
    if (from === 0) return reply(200, known, blob);
    if (from >= blob.length) return reply(416);
    const range = `bytes ${from}-${blob.length - 1}/${blob.length}`;
    return reply(206, { ...known, "content-range": range }, blob.subarray(from));
  }

  #upload(repository: string, url: URL, { method, body }: SeenRequest): Reply {
    if (method === "POST") {
      const mount = url.searchParams.get("mount");
      const from = url.searchParams.get("from");
      const there = mount === null || from === null ? undefined : this.blob(from, mount);
      if (mount !== null && there !== undefined) {
        of(this.#blobs, repository).set(mount, there);
        return reply(201, { location: `/v2/${repository}/blobs/${mount}`, "docker-content-digest": mount });
      }
      return this.#nextUpload(repository, Buffer.alloc(0));
    }
    const key = url.pathname + (url.searchParams.get("state") ?? "");
    const before = this.#uploads.get(key);
    if (before === undefined) return errorReply(404, "BLOB_UPLOAD_UNKNOWN", "blob upload unknown to registry");
    this.#uploads.delete(key);
    if (method === "DELETE") return reply(204);
    const bytes = Buffer.concat([before, body]);
    if (method === "PATCH") return this.#nextUpload(repository, bytes);
    const digest = url.searchParams.get("digest") ?? "";
    if (digestOf(bytes) !== digest)
      return errorReply(400, "DIGEST_INVALID", "provided digest did not match uploaded content");
    of(this.#blobs, repository).set(digest, bytes);
    return reply(201, { location: `/v2/${repository}/blobs/${digest}`, "docker-content-digest": digest });
  }

  #nextUpload(repository: string, bytes: Buffer): Reply {
    const path = `/v2/${repository}/blobs/uploads/${randomUUID()}`;
    const state = randomUUID();
    this.#uploads.set(path + state, bytes);
    return reply(202, { location: `${path}?state=${state}`, range: `0-${Math.max(0, bytes.length - 1)}` });
  }
}

function digestOf(bytes: Buffer): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

/** Returns the repository's map, creating it if needed. */
function of<T>(maps: Map<string, Map<string, T>>, repository: string): Map<string, T> {
  const map = maps.get(repository) ?? new Map<string, T>();
  maps.set(repository, map);
  return map;
}
