// Measures how many times a mock registry has served an image.

import type { MockRegistry } from "./mock-registry.ts";
import type { SampleImage } from "./sample-image.ts";

/** Returns the blob bytes served, divided by the image's size. */
export function timesSent({ requests }: Pick<MockRegistry, "requests">, { blobs }: SampleImage): number {
  const whole = blobs.reduce((sum, { bytes }) => sum + bytes.length, 0);
  const sent = requests.reduce((sum, { headers, method, path }) => {
    const length = blobs.find(({ digest }) => path.endsWith(`/blobs/${digest}`))?.bytes.length ?? 0;
    const from = Number(/^bytes=(\d+)-/.exec(headers["range"]?.toString() ?? "")?.[1] ?? 0);
    return method === "GET" ? sum + Math.max(0, length - from) : sum;
  }, 0);
  return sent / whole;
}
