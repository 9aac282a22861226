// The context file, which `user create` prints and `context import` reads.

export interface ContextFile {
  readonly version: 1;
  /** Tried in order: "tcp://10.0.0.1:2377", "ssh://root@m1". */
  readonly endpoints: readonly string[];
  /** In PEM: the user CA's certificate, and the user's certificate and private key. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}
