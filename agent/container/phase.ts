// The lifecycle phase of a container, as seen by its controller and by adoption.

import type { Container, ExitRecord } from "../../native/index.ts";

export type ContainerPhase =
  | { readonly kind: "none" }
  /** Creation started but did not finish. `container` is set if the shim exists. */
  | { readonly kind: "half"; readonly container: Container | undefined }
  | { readonly kind: "created"; readonly container: Container }
  /** Started, or a start was requested. */
  | { readonly kind: "running"; readonly container: Container }
  /** `exit` is undefined if it never ran. */
  | { readonly kind: "ended"; readonly exit: ExitRecord | undefined }
  | { readonly kind: "lost" };
