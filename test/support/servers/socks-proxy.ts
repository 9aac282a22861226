// A SOCKS5 proxy on 127.0.0.1 that routes every host to one loopback port, and records the requested hosts.

import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import type { TestContext } from "node:test";

export interface SocksProxy {
  /** "127.0.0.1:PORT" */
  readonly host: string;
  /** "registry.test:5000", for each connection. */
  readonly targets: readonly string[];
}

/** With `login` ("user:password"), clients must authenticate. */
export async function startSocksProxy(t: TestContext, port: number, login?: string): Promise<SocksProxy> {
  const targets: string[] = [];
  const sockets: Socket[] = [];
  const serve = async (socket: Socket): Promise<void> => {
    const next = async (): Promise<Buffer> => ((await once(socket, "data")) as [Buffer])[0];
    const method = login === undefined ? 0 : 2;
    if (!(await next()).subarray(2).includes(method)) return void socket.end(Buffer.of(5, 0xff));
    socket.write(Buffer.of(5, method));
    if (login !== undefined) {
      const sent = await next();
      const end = 2 + sent.readUInt8(1);
      if (`${String(sent.subarray(2, end))}:${String(sent.subarray(end + 1))}` !== login)
        return void socket.end(Buffer.of(1, 1));
      socket.write(Buffer.of(1, 0));
    }
    const request = await next();
    const host = request[3] === 1 ? request.subarray(4, 8).join(".") : String(request.subarray(5, -2));
    targets.push(`${host}:${request.readUInt16BE(request.length - 2)}`);
    const onward = connect(port, "127.0.0.1").on("error", () => socket.destroy());
    sockets.push(onward);
    socket.write(Buffer.of(5, 0, 0, 1, 127, 0, 0, 1, 0, 1));
    onward.pipe(socket).pipe(onward);
  };
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => socket.destroy()));
    serve(socket).catch(() => socket.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, targets };
}
