// Pushes an image to a registry: first the missing blobs, several at a time, then the manifests, ending with the one
// that the tag will point to. All content is sent unchanged.

import { Group } from "../../../proto/base/task-group.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { BlobProgress, Descriptor, OutgoingImage, OutgoingBlob } from "../content.ts";
import type { HttpResponse } from "./response.ts";
import { locationOf } from "./redirects.ts";
import { RegistryError } from "./registry-error.ts";
import type { EndpointClient, EndpointRequest } from "./endpoint-client.ts";
import { isForeign } from "./manifest-types.ts";
import { type RetryOptions, withRetries } from "./retries.ts";

/** The same concurrency as Docker's. */
const BLOBS_AT_ONCE = 5;
/** Progress is reported at this interval. */
const PROGRESS_BYTES = 262_144;

export interface PushOptions {
  readonly line: EndpointClient;
  /** host[:port], as in image references. */
  readonly domain: string;
  readonly path: string;
  /** If undefined, the image is pushed by digest only. */
  readonly tag: string | undefined;
  readonly trying: Omit<RetryOptions, "signal">;
  readonly onProgress: (progress: BlobProgress) => void;
}

export class Push {
  readonly #options: PushOptions;

  constructor(options: PushOptions) {
    this.#options = options;
  }

  async run(image: OutgoingImage, signal: AbortSignal): Promise<Descriptor> {
    const blobs = image.blobs.filter(({ descriptor }) => !isForeign(descriptor.mediaType));
    for (const { descriptor } of blobs) this.#report(descriptor, "Waiting", 0);
    await this.#blobs(blobs, "missing", signal);
    for (const manifest of image.manifests) {
      const isRoot = manifest.descriptor.digest === image.root.digest;
      const name = isRoot ? (this.#options.tag ?? image.root.digest) : manifest.descriptor.digest;
      await this.#manifest(name, manifest, signal).catch(async (error: unknown) => {
        if (!(error instanceof RegistryError) || !/^(MANIFEST_)?BLOB_UNKNOWN$/.test(error.code)) throw error;
        // The registry reported earlier that it had these blobs.
        const { digests } = error;
        const lost = blobs.filter(({ descriptor }) => digests.length === 0 || digests.includes(descriptor.digest));
        await this.#blobs(lost, "all", signal);
        await this.#manifest(name, manifest, signal);
      });
    }
    return image.root;
  }

  async #blobs(blobs: readonly OutgoingBlob[], which: "missing" | "all", signal: AbortSignal): Promise<void> {
    const slots = new Semaphore(BLOBS_AT_ONCE);
    const group = new Group(signal);
    for (const blob of blobs) {
      group.spawn((until) =>
        slots.run(
          () => withRetries({ ...this.#options.trying, signal: until }, () => this.#blob(blob, which, until)),
          until,
        ),
      );
    }
    await group.join();
    signal.throwIfAborted();
  }

  async #blob(blob: OutgoingBlob, which: "missing" | "all", signal: AbortSignal): Promise<void> {
    const { descriptor } = blob;
    if (which === "missing" && (await this.#isThere(descriptor, signal))) {
      this.#report(descriptor, "Layer already exists", descriptor.sizeBytes);
      return;
    }
    const source = which === "all" ? undefined : this.#sourceOf(blob);
    const begun = await this.#begin(descriptor, source, signal);
    await begun.drop();
    if (begun.status === 201) {
      this.#report(descriptor, `Mounted from ${source ?? this.#options.path}`, descriptor.sizeBytes);
      return;
    }
    const location = locationOf(begun.headers.location, begun).href;
    const to = new URL(
      `${location}${location.includes("?") ? "&" : "?"}digest=${encodeURIComponent(descriptor.digest)}`,
    );
    const headers = { "content-type": "application/octet-stream" };
    const body = { sizeBytes: descriptor.sizeBytes, read: () => this.#counted(blob) };
    const answer = await this.#call({ method: "PUT", to, headers, body }, signal).catch((error: unknown) => {
      // An interrupted upload session is gone, so the blob is sent again from the start.
      const isGone = error instanceof RegistryError && (error.status === 404 || error.status === 416);
      if (!isGone) throw error;
      throw new RegistryError(error.message, {
        status: error.status,
        code: error.code,
        isTransient: true,
        cause: error,
      });
    });
    await answer.drop();
    this.#report(descriptor, "Pushed", descriptor.sizeBytes);
  }

  async #isThere({ digest }: Descriptor, signal: AbortSignal): Promise<boolean> {
    try {
      const answer = await this.#call({ method: "HEAD", to: `${this.#options.path}/blobs/${digest}` }, signal);
      await answer.drop();
      return true;
    } catch (error) {
      if (error instanceof RegistryError && error.status === 404) return false;
      throw error;
    }
  }

  /** Starts an upload, or mounts the blob from another repository of the registry. */
  async #begin({ digest }: Descriptor, source: string | undefined, signal: AbortSignal): Promise<HttpResponse> {
    const to = `${this.#options.path}/blobs/uploads/`;
    if (source !== undefined) {
      const mount = `?mount=${encodeURIComponent(digest)}&from=${encodeURIComponent(source)}`;
      try {
        return await this.#call({ method: "POST", to: to + mount }, signal, [`repository:${source}:pull`]);
      } catch (error) {
        // Read access to the source may be denied, or the registry may not support mounts.
        if (!(error instanceof RegistryError) || error.status === 0) throw error;
      }
    }
    return this.#call({ method: "POST", to }, signal);
  }

  /** Returns the repository on the same registry that has the blob and the most similar name. */
  #sourceOf({ repositories }: OutgoingBlob): string | undefined {
    const { domain, path } = this.#options;
    const own = path.split("/");
    const shared = (other: string): number => {
      const parts = other.split("/");
      const differs = own.findIndex((part, at) => part !== parts[at]);
      return differs < 0 ? own.length : differs;
    };
    return repositories
      .filter((name) => name.startsWith(`${domain}/`))
      .map((name) => name.slice(domain.length + 1))
      .filter((name) => name !== path)
      .sort((a, b) => shared(b) - shared(a))[0];
  }

  async *#counted(blob: OutgoingBlob): AsyncGenerator<Uint8Array> {
    const { descriptor } = blob;
    let done = 0;
    let reported = 0;
    this.#report(descriptor, "Pushing", 0);
    for await (const piece of blob.read()) {
      yield piece;
      done += piece.length;
      if (done - reported < PROGRESS_BYTES) continue;
      reported = done;
      this.#report(descriptor, "Pushing", done);
    }
  }

  async #manifest(name: string, manifest: OutgoingImage["manifests"][number], signal: AbortSignal): Promise<void> {
    const { descriptor, bytes } = manifest;
    const to = `${this.#options.path}/manifests/${name}`;
    const headers = { "content-type": descriptor.mediaType };
    const body = { sizeBytes: bytes.length, read: () => [bytes] };
    await withRetries({ ...this.#options.trying, signal }, async () => {
      const answer = await this.#call({ method: "PUT", to, headers, body }, signal);
      await answer.drop();
    });
  }

  #call(
    call: Omit<EndpointRequest, "scopes">,
    signal: AbortSignal,
    scopes: readonly string[] = [],
  ): Promise<HttpResponse> {
    const own = `repository:${this.#options.path}:pull,push`;
    return this.#options.line.call({ ...call, scopes: [own, ...scopes] }, signal);
  }

  #report({ digest, sizeBytes }: Descriptor, status: string, doneBytes: number): void {
    this.#options.onProgress({ digest, status, doneBytes, totalBytes: sizeBytes });
  }
}
