// The registry client configured for tests: no retry delays, no host configuration and no public registries.

import { RegistryClient, type RegistryClientOptions } from "../../../agent/image/registry/client.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import type { OutgoingImage } from "../../../agent/image/content.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import type { SampleImage, SamplePart } from "./sample-image.ts";

export interface TestClient {
  readonly client: RegistryClient;
  /** The retry delays that it would have waited, in ms. */
  readonly pauses: readonly number[];
}

export function testClient(options: Partial<RegistryClientOptions> = {}): TestClient {
  const pauses: number[] = [];
  const clock: Clock = {
    ...systemClock,
    sleep: (ms, signal) => {
      pauses.push(ms);
      return signal.aborted ? Promise.reject(signal.reason as Error) : Promise.resolve();
    },
  };
  const client = new RegistryClient({
    settings: { mirrors: [], insecure: [] },
    environment: {},
    clock,
    random: seededRandom(1),
    logger: silentLogger,
    certificatesDir: "/nonexistent",
    resolve: (host) =>
      host === "localhost"
        ? Promise.resolve(["127.0.0.1"])
        : Promise.reject(Object.assign(new Error(`no such host ${host}`), { code: "ENOTFOUND" })),
    hub: "http://127.0.0.1:1/",
    ...options,
  });
  return { client, pauses };
}

export function loginOf(registry: string, username: string, password: string): RegistryLogin {
  return RegistryLogin.create({ registry, username, password });
}

/** Converts an image to the form that the store passes to a push. */
export function outgoing(image: SampleImage, repositories: readonly string[] = []): OutgoingImage {
  const descriptor = ({ mediaType, digest, bytes }: SamplePart): OutgoingImage["root"] => ({
    mediaType,
    digest,
    sizeBytes: bytes.length,
  });
  return {
    root: descriptor(image.root),
    manifests: image.manifests.map((part) => ({ descriptor: descriptor(part), bytes: part.bytes })),
    blobs: [...new Map(image.blobs.map((part) => [part.digest, part])).values()].map((part) => ({
      descriptor: descriptor(part),
      repositories,
      read: async function* () {
        for (let at = 0; at < part.bytes.length; at += 65_536) {
          yield await Promise.resolve(part.bytes.subarray(at, at + 65_536));
        }
      },
    })),
  };
}

export async function bytesOf(pieces: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  return Buffer.concat(all);
}
