// Indexes containers by ID and name, and counts image references. The name and image are claimed before the container
// exists, so that concurrent requests cannot get the same name and the image cannot be removed in between.

import { SwarmError, invalid } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { randomName } from "../../proto/model/random-name.ts";
import { noSuchContainer } from "./errors.ts";
import { legacyLinks } from "./links.ts";
import { SharedNames } from "./shared-names.ts";
import type { EngineContainer } from "./types.ts";

const NAME_LENGTH_MAX = 255;
const SHORT_ID = /^[0-9a-f]{12,}$/;

/** Returns the name without its leading slash. Throws InvalidArgument. */
export function checkName(text: string): string {
  if (text.length > NAME_LENGTH_MAX)
    throw invalid(`Invalid container name: it is longer than ${NAME_LENGTH_MAX} characters`);
  const name = /^\/?([a-zA-Z0-9][\w.-]*)$/.exec(text)?.[1];
  if (name !== undefined) return name;
  throw invalid(`Invalid container name (${text}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed`);
}

export class ContainerIndex {
  readonly sharedNames: SharedNames = new SharedNames();
  readonly #containers = new Map<string, { readonly container: EngineContainer; readonly createdAtMs: number }>();
  /** Maps names to IDs. */
  readonly #names = new Map<string, string>();
  readonly #images = new Map<string, number>();

  get size(): number {
    return this.#containers.size;
  }

  /** The number of containers that use each image ID. */
  get images(): ReadonlyMap<string, number> {
    return this.#images;
  }

  add(container: EngineContainer, createdAtMs: number): void {
    this.#containers.set(container.id, { container, createdAtMs });
  }

  delete(named: Named): void {
    this.#containers.delete(named.id);
    this.releaseName(named);
  }

  countImage(imageId: string, change: 1 | -1): void {
    const count = (this.#images.get(imageId) ?? 0) + change;
    if (count === 0) this.#images.delete(imageId);
    else this.#images.set(imageId, count);
  }

  isFree(name: string): boolean {
    return !this.#names.has(name);
  }

  freeName(random: Random): string {
    let name = randomName(random);
    while (!this.isFree(name)) name += String(random.int(0, 10));
    return name;
  }

  /** Throws AlreadyExists. */
  claimName({ id, name }: Named): void {
    const other = this.#names.get(name) ?? this.sharedNames.find(name);
    if (other !== undefined)
      throw new SwarmError(
        "AlreadyExists",
        `Conflict. The container name "/${name}" is already in use by container "${other}". You have to remove (or rename) that container to be able to reuse that name.`,
      );
    this.#names.set(name, id);
  }

  releaseName({ id, name }: Named): void {
    if (this.#names.get(name) === id) this.#names.delete(name);
  }

  find(ref: string): EngineContainer {
    if (ref === "") throw invalid('invalid name or ID supplied: ""');
    const name = ref.replace(/^\//, "");
    const exact = this.#containers.get(ref) ?? this.#containers.get(this.#names.get(name) ?? "");
    if (exact !== undefined) return exact.container;
    // A stack chooses its container names, so they must not hide the short ID of another container.
    const shared = SHORT_ID.test(name) ? undefined : this.#containers.get(this.sharedNames.find(name) ?? "");
    const named = shared?.container ?? this.#linked(name);
    if (named !== undefined) return named;
    const [first, second] = this.#containers.values().filter(({ container }) => container.id.startsWith(ref));
    if (second !== undefined) throw invalid(`multiple IDs found with provided prefix: ${ref}`);
    if (first === undefined) throw noSuchContainer(ref);
    return first.container;
  }

  /** Newest first. */
  list(): readonly EngineContainer[] {
    const all = [...this.#containers.values()].sort((a, b) => a.createdAtMs - b.createdAtMs);
    return all.map(({ container }) => container).reverse();
  }

  /** "app/store" is the container that "app" links to under the alias "store". */
  #linked(name: string): EngineContainer | undefined {
    const named = (text = ""): EngineContainer | undefined =>
      this.#containers.get(this.#names.get(text) ?? "")?.container;
    const parent = named(/^([^/]+)\//.exec(name)?.[1]);
    return parent && named(legacyLinks(parent.view()).find((link) => link.name === name)?.target);
  }
}

interface Named {
  readonly id: string;
  readonly name: string;
}
