// Real image stores as the nodes of a cluster in memory. The leader is m1, and IDs that begin with "m" are managers.

import assert from "node:assert/strict";
import { cpSync, createReadStream } from "node:fs";
import { PassThrough } from "node:stream";
import { digestHex } from "../../../agent/image/image-config.ts";
import { receiveImage } from "../../../agent/image/peers/receive.ts";
import type { ImageStore, Origin } from "../../../agent/index.ts";
import { ImageSources } from "../../../manager/mechanisms/dispatcher/images/sources.ts";
import { type IncludedImages, withBackupImages } from "../../../manager/features/image-transfers/backup.ts";
import { NameInheritance } from "../../../manager/features/image-transfers/inheritance.ts";
import type { TransferDeps } from "../../../manager/features/image-transfers/transfer.ts";
import { ImageNamer } from "../../../manager/features/image-transfers/image-namer.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { TellImagesRequest } from "../../../proto/gen/blobs.ts";
import { NodeDescription, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { type ContainerSpec, NodeRole } from "../../../proto/gen/specs.ts";
import type { ImageOpen, StreamFrame } from "../../../proto/gen/streams.ts";
import type { BackupSource } from "../../../proto/model/image/backup.ts";
import type { ServiceImage } from "../../../proto/model/image/mounted-images.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { addNode, addService, memoryStore, webSpec } from "../../support/manager/cluster-state.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { load, openStore, scratch, signal } from "./image-archives.ts";
import { dockerArchive, layerOf } from "./image-recipes.ts";

export interface Backup extends BackupSource {
  readonly dir: string;
  readonly warnings: readonly string[];
}

/** Returns each image's error. */
export function restore(store: ImageStore, source: BackupSource): Promise<string[]> {
  return Array.fromAsync(store.restore(source, signal), ({ error }) => error);
}

export class ImageCluster {
  readonly store: Store = memoryStore(new ManualClock());
  readonly #nodes = new Map<string, ImageStore>();
  #sources = new ImageSources({ store: this.store });
  #names = new NameInheritance({ store: this.store, sources: this.#sources });
  readonly #backups = new Map<string, Backup>();
  #count = 0;

  static async open(...ids: readonly string[]): Promise<ImageCluster> {
    const cluster = new ImageCluster();
    for (const id of ids) await cluster.add(id);
    return cluster;
  }

  async add(id: string, { architecture = "amd64" }: { architecture?: string } = {}): Promise<void> {
    const description = NodeDescription.create({ hostname: id, engineVersion: VERSION, platform: { architecture } });
    await addNode(this.store, id, { description, role: id.startsWith("m") ? NodeRole.MANAGER : NodeRole.WORKER });
    this.#nodes.set(id, (await openStore(undefined, { architecture })).store);
  }

  on(id: string): ImageStore {
    return this.#nodes.get(id) ?? assert.fail(id);
  }

  async change(id: string, change: (node: NormalizedNode) => Partial<NormalizedNode>): Promise<void> {
    await this.#report();
    const node = this.store.view().nodes.get(id) ?? assert.fail(id);
    await this.store.update((tx) => tx.nodes.update({ ...node, ...change(node) }));
  }

  setDown(id: string, isDown: boolean): Promise<void> {
    const state = isDown ? NodeStatus_State.DOWN : NodeStatus_State.READY;
    return this.change(id, ({ status }) => ({ status: { ...status, state } }));
  }

  newLeader(): void {
    this.#sources = new ImageSources({ store: this.store });
    this.#names = new NameInheritance({ store: this.store, sources: this.#sources });
  }

  /** Creates a new image on the node. The nodes in `copies` get it without its name. */
  async build(
    node: string,
    { copies = [], image, stacks = [] }: { image: string; stacks?: string[]; copies?: string[] },
  ): Promise<ServiceImage & { imageDigest: string }> {
    await load(this.on(node), dockerArchive([{ layers: [layerOf(`build${++this.#count}`)], tags: [image] }]));
    await this.on(node).tag(image, image, { [image]: stacks });
    const { createdAtMs, digest } = await this.on(node).inspect(image);
    for (const id of copies) await this.send(id, { digest, name: `${image}@${digest}`, isReplica: true });
    return { image, imageDigest: digest, localImage: { node, createdAtMs } };
  }

  /** Adds a service without tasks to the stack "shop". */
  deploy(current: Partial<ContainerSpec>, previous?: Partial<ContainerSpec>): Promise<void> {
    const named = { name: `s${++this.#count}`, labels: { [STACK_LABEL]: "shop" } };
    const previousSpec = previous && { ...webSpec(previous), ...named };
    return addService(this.store, named.name, { spec: { ...webSpec(current), ...named }, previousSpec });
  }

  async send(id: string, image: ImageOpen): Promise<void> {
    await Array.fromAsync(this.#receive(id, image));
  }

  /** Lets the leader pass names on, and returns the running nodes that have this one, each with its owners. */
  async holdersOf(name: string): Promise<readonly string[]> {
    await this.#report();
    for (const { image, node } of this.#names.plan()) await this.send(node.id, image);
    await this.#report();
    assert.deepEqual(this.#names.plan(), [], "one round is enough");
    await this.#names.record();
    return this.#running().flatMap(
      (id) =>
        this.on(id)
          .ownership(name)
          ?.tags.map(({ stacks }) => [id, ...stacks].join(" ")) ?? [],
    );
  }

  /** Runs the leader's loop, whose transfers never end, until the signal aborts. Returns what makes the nodes report. */
  runNamer(time: ManualClock, stop: AbortSignal): () => Promise<void> {
    const streams: TransferDeps["streams"] = { connect: () => new PassThrough({ signal: stop }) };
    const deps = { store: this.store, sources: this.#sources, streams, clock: time };
    const namer = new ImageNamer({ ...deps, random: systemRandom, logger: silentLogger });
    Promise.all([namer.run(stop), namer.record(stop)]).catch((error: unknown) =>
      assert.ok(stop.aborted, error as Error),
    );
    return async () => {
      await this.#report();
      for (const id of this.#running()) namer.noteReport(id);
    };
  }

  async backUp(previous?: Backup): Promise<Backup> {
    await this.#report();
    const streams: TransferDeps["streams"] = {
      connect: ({ nodeId }, { open: { kind } }) =>
        this.#receive(nodeId, kind?.$case === "image" ? kind.value : assert.fail()),
    };
    const [dir, filesKey] = [scratch(), "key"];
    const use = ({ exported, missingImages, warnings }: IncludedImages): Promise<Backup> => {
      if (exported !== undefined) cpSync(exported.dir, dir, { recursive: true });
      return Promise.resolve({
        dir,
        warnings,
        missingImages,
        filesKey,
        catalog: exported?.catalog ?? "",
        read: (digest) => createReadStream(`${dir}/${digestHex(digest)}`),
      });
    };
    const deps = { store: this.store, sources: this.#sources, streams, clock, nodeId: "m1", exporter: this.on("m1") };
    if (previous !== undefined) this.#backups.set(previous.dir, previous);
    const open = (id: string): Promise<Backup | undefined> => Promise.resolve(this.#backups.get(id));
    return withBackupImages(
      deps,
      { use, open, filesKey, previous: previous && { ...previous, snapshotId: previous.dir } },
      signal,
    );
  }

  #running(): readonly string[] {
    return [...this.#nodes.keys()].filter(
      (id) => this.store.view().nodes.get(id)?.status.state === NodeStatus_State.READY,
    );
  }

  #receive(id: string, image: ImageOpen): AsyncGenerator<StreamFrame, void, undefined> {
    const origins = this.#running()
      .filter((name) => name !== id && this.on(name).digests().includes(image.digest))
      .map((name): Origin => ({
        name,
        repository: undefined,
        manifest: (digest) => this.on(name).manifest(digest),
        blob: ({ digest }, range) => this.on(name).blob(digest, range, signal),
      }));
    const peers = { begin: () => () => undefined, origins: () => Promise.resolve(origins) };
    return receiveImage({ store: this.on(id), peers, clock }, image, signal);
  }

  async #report(): Promise<void> {
    for (const nodeId of this.#running()) {
      const node = this.on(nodeId);
      const inventory = { images: node.inventory(), tags: node.inventoryTags() };
      const request = { ...TellImagesRequest.create({ complete: true, port: 7_946 }), has: node.digests(), inventory };
      const caller = { kind: "node", role: "worker", clusterId: "c1", addr: "", nodeId } as const;
      await this.#sources.handlers.tell(request, { caller, signal });
      this.#names.noteReport(nodeId);
    }
  }
}
