// Nodes that share images over real TLS on loopback. They use in-memory stores, one leader that authorizes transfers,
// and a registry that counts the bytes it serves.

import { createHash } from "node:crypto";
import type { Descriptor, ManifestBytes, Origin } from "../../../agent/image/content.ts";
import type { ContentSource } from "../../../agent/image/peers/blob-server.ts";
import { ImagePeers } from "../../../agent/image/peers/peers.ts";
import { ImageProvider } from "../../../agent/image/provide.ts";
import { ImageSources } from "../../../manager/mechanisms/dispatcher/images/sources.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { BlobsService, type ImageSourcesService } from "../../../proto/gen/blobs.ts";
import { ImageProgress } from "../../../proto/gen/local.ts";
import { NodeDescription, NodeStatus, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { BULK_BLOBS } from "../../../proto/rpc/bulk-blobs.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { RpcServer } from "../../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../../proto/rpc/tls-caller.ts";
import { type TlsIdentity, peerCredentials, serverCredentials } from "../../../proto/rpc/tls.ts";
import { type ClusterCa, makeClusterCa } from "../manager/cluster-ca.ts";
import { addNode, addTask, memoryStore, webSpec } from "../manager/cluster-state.ts";
import { spinUntil } from "../time/spin-until.ts";

const MANIFEST = "application/vnd.oci.image.manifest.v1+json";
const PIECE_BYTES = 65_536;

export interface TestImage {
  readonly digest: string;
  readonly manifest: Uint8Array;
  readonly layers: readonly { readonly descriptor: Descriptor; readonly bytes: Uint8Array }[];
  readonly sizeBytes: number;
}

export function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

export function testImage(name: string, layerBytes: readonly number[]): TestImage {
  const layers = layerBytes.map((size, at) => {
    const bytes = Buffer.alloc(size, `${name} ${at} `);
    return { bytes, descriptor: { mediaType: "layer", digest: digestOf(bytes), sizeBytes: size } };
  });
  const descriptors = layers.map(({ descriptor: { digest, mediaType, sizeBytes: size } }) => ({
    mediaType,
    digest,
    size,
  }));
  const manifest = Buffer.from(JSON.stringify({ mediaType: MANIFEST, layers: descriptors }));
  const sizeBytes = layerBytes.reduce((sum, size) => sum + size, 0);
  return { digest: digestOf(manifest), manifest, layers, sizeBytes };
}

/** Holds complete blobs and blobs that are still downloading. */
export class MemoryContent implements ContentSource {
  readonly #parts = new Map<string, { readonly pieces: Uint8Array[]; state: "coming" | "whole" | "broken" }>();
  #grown = Promise.withResolvers<undefined>();

  holds(digest: string): boolean {
    return this.#parts.get(digest)?.state === "whole";
  }

  put(digest: string, bytes: Uint8Array): void {
    this.#parts.set(digest, { pieces: [bytes], state: "whole" });
    this.#tell();
  }

  /** Receives a blob and keeps it if the digest matches. Returns whether it did. */
  async take(digest: string, bytes: AsyncIterable<Uint8Array>): Promise<boolean> {
    const part = { pieces: [] as Uint8Array[], state: "coming" as "coming" | "whole" | "broken" };
    this.#parts.set(digest, part);
    try {
      for await (const piece of bytes) {
        part.pieces.push(piece);
        this.#tell();
      }
      part.state = digestOf(Buffer.concat(part.pieces)) === digest ? "whole" : "broken";
    } finally {
      if (part.state !== "whole") {
        part.state = "broken";
        this.#parts.delete(digest);
      }
      this.#tell();
    }
    return part.state === "whole";
  }

  manifest(digest: string): Promise<ManifestBytes> {
    const part = this.#parts.get(digest);
    if (part?.state !== "whole") return Promise.reject(new SwarmError("NotFound", `no manifest ${digest}`));
    return Promise.resolve({ mediaType: MANIFEST, bytes: Buffer.concat(part.pieces) });
  }

  async *blob(digest: string, { from }: { readonly from: number }): AsyncGenerator<Uint8Array, void, undefined> {
    const part = this.#parts.get(digest);
    if (part === undefined) throw new SwarmError("NotFound", `no blob ${digest}`);
    let skip = from;
    for (let at = 0; ; at += 1) {
      while (at === part.pieces.length && part.state === "coming") await this.#grown.promise;
      if (part.state === "broken") throw new SwarmError("Unavailable", `${digest} did not come`);
      const piece = part.pieces[at];
      if (piece === undefined) return;
      if (skip < piece.length) yield piece.subarray(skip);
      skip = Math.max(0, skip - piece.length);
    }
  }

  #tell(): void {
    this.#grown.resolve(undefined);
    this.#grown = Promise.withResolvers();
  }
}

/** Serves its images slowly, one chunk at a time. */
export class CountingRegistry implements Origin {
  readonly name = "registry";
  readonly repository = "registry/app";
  readonly #images: readonly TestImage[];
  sentBytes = 0;
  asked = 0;
  /** Every call fails with this while it is set. */
  down: SwarmError | undefined;

  constructor(...images: readonly TestImage[]) {
    this.#images = images;
  }

  manifest(digest: string): Promise<ManifestBytes> {
    return Promise.try(() => {
      this.asked += 1;
      if (this.down !== undefined) throw this.down;
      const image = this.#images.find((each) => each.digest === digest);
      if (image === undefined) throw new SwarmError("NotFound", `manifest unknown: ${digest}`);
      return { mediaType: MANIFEST, bytes: image.manifest };
    });
  }

  async *blob(
    { digest }: Descriptor,
    { from }: { readonly from: number },
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const layer = this.#images.flatMap(({ layers }) => layers).find(({ descriptor }) => descriptor.digest === digest);
    if (layer === undefined) throw new SwarmError("NotFound", `blob unknown: ${digest}`);
    for (let at = from; at < layer.bytes.length; at += PIECE_BYTES) {
      if (this.down !== undefined) throw this.down;
      const piece = layer.bytes.subarray(at, at + PIECE_BYTES);
      this.sentBytes += piece.length;
      yield piece;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

export class ImageNode {
  readonly id: string;
  readonly shelf: MemoryContent = new MemoryContent();
  readonly peers: ImagePeers;
  readonly identity: TlsIdentity;
  readonly #server: RpcServer;
  readonly #images = new Set<string>();
  readonly #over = new AbortController();
  port = 0;

  constructor({ id, identity }: { readonly id: string; readonly identity: TlsIdentity }) {
    this.id = id;
    this.identity = identity;
    this.peers = new ImagePeers({
      held: this.shelf,
      images: () => [...this.#images],
      clock: systemClock,
      logger: silentLogger,
    });
    this.peers.join(({ addr, nodeId }) => {
      const channel = tlsChannel(addr, peerCredentials(identity, nodeId));
      return { client: createClient(BlobsService, channel), close: () => channel.close() };
    });
    this.#server = new RpcServer({ logger: silentLogger, callerOf: tlsCallerOf });
    this.#server.add(BULK_BLOBS, this.peers.handlers, { read: ["worker", "manager"] });
  }

  async open(leader: Client<typeof ImageSourcesService>): Promise<void> {
    this.port = await this.#server.listenTls(
      "127.0.0.1:0",
      serverCredentials(() => this.identity),
    );
    this.peers.tracker.gate = { port: this.port, problem: "" };
    void this.peers.tracker.run(leader, this.#over.signal).catch(() => undefined);
  }

  load(image: TestImage): void {
    for (const { bytes, descriptor } of image.layers) this.shelf.put(descriptor.digest, bytes);
    this.shelf.put(image.digest, image.manifest);
    this.#images.add(image.digest);
    this.peers.tracker.changed();
  }

  /** Pulls the image as a task would. `clock` times the choice between peers and the registry. */
  async pull(image: TestImage, registry: Origin, signal: AbortSignal, clock: Clock = systemClock): Promise<void> {
    const { digest } = image;
    const provider = new ImageProvider({
      images: {
        find: (ref) => Promise.resolve(this.#images.has(ref) ? { id: ref, digest, from: "registry" } : undefined),
        resolve: (id) => Promise.resolve({ id, config: { config: {} }, layers: [] } as never),
        inspect: () => Promise.reject(new Error("only a digest that a node chose is checked")),
        pull: ({ origins }, until) => this.#take(image, origins, until),
      },
      registries: {
        resolve: async (_reference, _login, until) => {
          const { bytes, mediaType } = await registry.manifest(digest, until);
          return { digest, mediaType, sizeBytes: bytes.length };
        },
        origin: () => registry,
      },
      peers: this.peers,
      loginsFor: () => Promise.resolve([]),
      clock,
      logger: silentLogger,
    });
    await provider.provide({ image: "registry.example/app:1", imageDigest: digest }, () => undefined, signal);
  }

  /** Fetches each blob from the first origin that has it, as the real store does. */
  async *#take(image: TestImage, origins: readonly Origin[], signal: AbortSignal): AsyncGenerator<ImageProgress> {
    const { bytes } = await first(origins, (origin) => origin.manifest(image.digest, signal));
    this.shelf.put(image.digest, bytes);
    await Promise.all(
      image.layers.map(async ({ descriptor }) => {
        const isRight = await this.shelf.take(descriptor.digest, fromAny(origins, descriptor, signal));
        if (!isRight) throw new SwarmError("Internal", `${descriptor.digest} came with wrong bytes`);
      }),
    );
    this.#images.add(image.digest);
    yield ImageProgress.create({ status: `Digest: ${image.digest}` });
  }

  async close(): Promise<void> {
    this.#over.abort(new Error("the node ends"));
    await this.#server.close(0);
  }
}

async function first<T>(origins: readonly Origin[], ask: (origin: Origin) => Promise<T>): Promise<T> {
  let why: unknown;
  for (const origin of origins) {
    try {
      return await ask(origin);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      why = error;
    }
  }
  throw why;
}

async function* fromAny(origins: readonly Origin[], blob: Descriptor, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  let from = 0;
  let why: unknown;
  for (const origin of origins) {
    try {
      for await (const piece of origin.blob(blob, { from }, signal)) {
        from += piece.length;
        yield piece;
      }
      if (from >= blob.sizeBytes) return;
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      why = error;
    }
  }
  throw why;
}

export interface ImageCluster {
  readonly ca: ClusterCa;
  readonly store: Store;
  readonly nodes: readonly ImageNode[];
  /** Resolves once the leader knows that the nodes have the complete image. */
  readonly untilKnown: (...nodeIds: readonly string[]) => Promise<void>;
  close(): Promise<void>;
}

/** Nodes n1 to nN, each with a task that uses the image. */
export async function imageCluster(count: number, image: TestImage): Promise<ImageCluster> {
  const ca = await makeClusterCa({ seed: 5 });
  const store = memoryStore(systemClock);
  const sources = new ImageSources({ store });
  const known = new Set<string>();
  const leaderFor = (nodeId: string): Client<typeof ImageSourcesService> => {
    const caller = { kind: "node", role: "worker", clusterId: ca.clusterId, addr: "127.0.0.1:1", nodeId } as const;
    const { find, findTag, mayRead, needed, tell } = sources.handlers;
    return {
      tell: async (request, { signal }) => {
        await tell(request, { caller, signal });
        if (request.has.includes(image.digest)) known.add(nodeId);
        return {};
      },
      find: (request, { signal }) => find(request, { caller, signal }),
      mayRead: (request, { signal }) => mayRead(request, { caller, signal }),
      findTag: (request, { signal }) => findTag(request, { caller, signal }),
      needed: (request, { signal }) => needed(request, { caller, signal }),
    };
  };
  const nodes: ImageNode[] = [];
  for (let at = 1; at <= count; at += 1) {
    const id = `n${at}`;
    const description = { ...NodeDescription.create(), hostname: `host-${id}` };
    await addNode(store, id, {
      description,
      status: { ...NodeStatus.create(), state: NodeStatus_State.READY, addr: "127.0.0.1" },
    });
    const { task } = webSpec({ imageDigest: image.digest });
    await addTask(store, `t-${id}`, { nodeId: id, spec: task, state: TaskState.PREPARING });
    const node = new ImageNode({
      id,
      identity: await ca.certify({ role: at === 1 ? "manager" : "worker", nodeId: id }),
    });
    await node.open(leaderFor(id));
    nodes.push(node);
  }
  return {
    ca,
    store,
    nodes,
    untilKnown: (...nodeIds) => spinUntil(() => nodeIds.every((id) => known.has(id))),
    close: async () => {
      await Promise.all(nodes.map((node) => node.close()));
    },
  };
}
