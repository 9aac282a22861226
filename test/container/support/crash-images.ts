// The images for the crash tests, shared by the test and the process that it kills.

import type { Descriptor } from "../../../agent/index.ts";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { FakeOrigin } from "../../support/agent/fake-origin.ts";
import { dockerArchive } from "./image-recipes.ts";

export function crashImages(): { readonly archive: Buffer; readonly origin: FakeOrigin; readonly root: Descriptor } {
  const layer = (name: string): Buffer =>
    writeTar(
      Array.from({ length: 20 }, (_, index) => ({ path: `${name}/f${index}`, data: Buffer.alloc(5_000, name) })),
    );
  const shared = layer("shared");
  const origin = new FakeOrigin({ pieceBytes: 500 });
  const root = origin.image([shared, layer("pulled")]);
  return { archive: dockerArchive([{ layers: [shared, layer("loaded")], tags: ["loaded:1"] }]), origin, root };
}
