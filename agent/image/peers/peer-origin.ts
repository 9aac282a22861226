// Presents other nodes as one origin of an image. An interrupted transfer resumes from the next node. When no node is
// left, the leader is queried for more. If it knows none, the caller moves on to its next origin.

import { SwarmError, errorText, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { BlobChunk, ImageSource } from "../../../proto/gen/blobs.ts";
import type { Descriptor, ManifestBytes, Origin } from "../content.ts";
import { type BlobReaderOptions, readPeerBlob } from "./read-blob.ts";

export interface PeerOriginOptions extends BlobReaderOptions {
  /** The image's digest, which this node is authorized to read. */
  readonly image: string;
  /** The nodes that the leader named, best first. */
  readonly sources: readonly ImageSource[];
  /** Queries the leader again, excluding these nodes. */
  readonly find: (failed: readonly string[], signal: AbortSignal) => Promise<readonly ImageSource[]>;
  /** Whether the node at host:port responds. */
  readonly probe: (addr: string, nodeId: string) => Promise<boolean>;
  /** Called when none of several nodes responded, which suggests a firewall. */
  readonly onUnreachable: () => void;
}

/** The same limit as the registry client's. */
const MANIFEST_BYTES_MAX = 8_388_608;
/** The retry delay when all nodes are busy. */
const BUSY_PAUSE_MS = 500;
const BUSY_MS_MAX = 30_000;

export class PeerOrigin implements Origin {
  readonly name = "other nodes";
  readonly repository = undefined;
  readonly #options: PeerOriginOptions;
  #sources: readonly ImageSource[];
  /** The IDs of nodes that are no longer used for anything. */
  readonly #failed = new Set<string>();
  /** The nodes that delivered each digest in full. A repeated request means that their data was bad. */
  readonly #given = new Map<string, Set<string>>();
  /** The IDs of nodes whose host has responded. */
  readonly #there = new Set<string>();
  #isAlone = false;

  constructor(options: PeerOriginOptions) {
    this.#options = options;
    this.#sources = options.sources;
  }

  async manifest(digest: string, signal: AbortSignal): Promise<ManifestBytes> {
    for (;;) {
      const chunks: Uint8Array[] = [];
      let mediaType = "";
      let length = 0;
      let from = "";
      for await (const { chunk, nodeId } of this.#read({ digest, from: 0 }, signal)) {
        from = nodeId;
        mediaType ||= chunk.mediaType;
        chunks.push(chunk.data);
        length += chunk.data.length;
        if (length > MANIFEST_BYTES_MAX) break;
      }
      const bytes = Buffer.concat(chunks);
      if (`sha256:${sha256Hex(bytes)}` === digest) return { mediaType, bytes };
      this.#failed.add(from);
    }
  }

  async *blob(
    { digest, sizeBytes }: Descriptor,
    { from }: { readonly from: number },
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    let last = "";
    for await (const { chunk, nodeId } of this.#read({ digest, from, sizeBytes }, signal)) {
      last = nodeId;
      yield chunk.data;
    }
    this.#given.set(digest, (this.#given.get(digest) ?? new Set()).add(last));
  }

  /** Reads from one node after another, each resuming where the previous one stopped. */
  async *#read(
    part: { readonly digest: string; readonly from: number; readonly sizeBytes?: number },
    signal: AbortSignal,
  ): AsyncGenerator<{ readonly nodeId: string; readonly chunk: BlobChunk }, void, undefined> {
    const { clock, image } = this.#options;
    const { digest, sizeBytes = 0 } = part;
    /** A node may lack this digest and still have others. */
    const lacking = new Set(this.#given.get(digest));
    let offset = part.from;
    let why: unknown;
    let movedMs = clock.monotonicMs();
    for (;;) {
      let isBusy = false;
      const candidates = await this.#candidates(lacking, signal);
      for (const source of candidates) {
        const { nodeId, nodeName } = source;
        try {
          const request = { image, digest, offset };
          const isThere = this.#there.has(nodeId);
          for await (const chunk of readPeerBlob(this.#options, { source, request, isThere }, signal)) {
            this.#there.add(nodeId);
            offset += chunk.data.length;
            movedMs = clock.monotonicMs();
            yield { nodeId, chunk };
          }
          if (offset >= sizeBytes) return;
          lacking.add(nodeId);
          why = unavailable(`node ${nodeName} sent only ${offset} of ${sizeBytes} bytes`);
        } catch (error) {
          signal.throwIfAborted();
          if (!isSwarmError(error)) throw error;
          why = error;
          if (isSwarmError(error, "DeadlineExceeded")) {
            await this.#sift();
            break;
          }
          if (isSwarmError(error, "ResourceExhausted")) isBusy = true;
          else if (isSwarmError(error, "NotFound")) lacking.add(nodeId);
          else this.#failed.add(nodeId);
        }
        // The caller already has part of the manifest, and another node's data would be appended to it.
        if (part.sizeBytes === undefined && offset > 0) throw why;
      }
      if (candidates.length === 0 || clock.monotonicMs() - movedMs > BUSY_MS_MAX) break;
      if (isBusy) await clock.sleep(BUSY_PAUSE_MS, signal);
    }
    const code = why === undefined || isSwarmError(why, "NotFound") ? "NotFound" : "Unavailable";
    const reason = why === undefined ? "" : `: ${errorText(why)}`;
    const { natAdvice = "" } =
      this.#options.sources.find((each) => each.natAdvice !== undefined && !this.#there.has(each.nodeId)) ?? {};
    const advice = code === "NotFound" || natAdvice === "" ? "" : `; ${natAdvice}`;
    throw new SwarmError(code, `no other node can provide ${digest}${reason}${advice}`, { cause: why });
  }

  /** After a timeout, probes all nodes concurrently to tell busy ones from unreachable ones. */
  async #sift(): Promise<void> {
    const left = this.#sources.filter(({ nodeId }) => !this.#failed.has(nodeId));
    const answers = await Promise.all(left.map(({ addr, nodeId }) => this.#options.probe(addr, nodeId)));
    left.forEach(({ nodeId }, at) => (answers[at] === true ? this.#there : this.#failed).add(nodeId));
    this.#isAlone = left.length > 1 && !answers.includes(true);
    if (this.#isAlone) this.#options.onUnreachable();
  }

  /** Returns the nodes that may still have the content. If none is left, queries the leader for more. */
  async #candidates(lacking: ReadonlySet<string>, signal: AbortSignal): Promise<readonly ImageSource[]> {
    const isLeft = ({ nodeId }: ImageSource): boolean => !lacking.has(nodeId) && !this.#failed.has(nodeId);
    const left = this.#sources.filter(isLeft);
    if (left.length > 0 || this.#isAlone) return left;
    try {
      this.#sources = await this.#options.find([...this.#failed, ...lacking], signal);
    } catch (error) {
      signal.throwIfAborted();
      // Without a leader, only the nodes that it named earlier are used.
      if (!isSwarmError(error)) throw error;
      return [];
    }
    return this.#sources.filter(isLeft);
  }
}
