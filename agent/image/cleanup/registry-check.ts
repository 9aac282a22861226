// Checks that a registry still has an image before this node removes its copy. One instance serves one prune or
// cleanup: results are cached, and an unreachable registry is not queried again. Any failure counts as "no".

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { ImageRoot } from "../store/image-metadata.ts";
import type { Sender } from "../transfer/sendable.ts";

export interface RegistryCheckOptions extends Pick<Sender, "registryOf"> {
  readonly clock: Clock;
}

const TIMEOUT_MS = 5_000;

export class RegistryCheck {
  readonly #options: RegistryCheckOptions;
  /** By "repository@digest". */
  readonly #answers = new Map<string, boolean>();
  readonly #unreachable = new Set<string>();

  constructor(options: RegistryCheckOptions) {
    this.#options = options;
  }

  /** Whether the repository that this root was pulled from or pushed to still has it. */
  async hasRoot({ manifests, repositories: [repository] }: ImageRoot, signal: AbortSignal): Promise<boolean> {
    const digest = manifests.at(-1)?.digest;
    return repository !== undefined && digest !== undefined && this.has({ repository, digest }, signal);
  }

  async has(image: { readonly repository: string; readonly digest: string }, signal: AbortSignal): Promise<boolean> {
    const { clock, registryOf } = this.#options;
    const key = `${image.repository}@${image.digest}`;
    const known = this.#answers.get(key);
    if (known !== undefined) return known;
    const origin = registryOf(image.repository);
    if (origin === undefined || this.#unreachable.has(origin.name)) return false;
    try {
      const deadline = { clock, ms: TIMEOUT_MS, what: `the request to ${origin.name}`, parent: signal };
      await withDeadline(deadline, (until) => origin.manifest(image.digest, until));
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      if (isSwarmError(error, "Unavailable", "DeadlineExceeded")) this.#unreachable.add(origin.name);
      this.#answers.set(key, false);
      return false;
    }
    this.#answers.set(key, true);
    return true;
  }
}
