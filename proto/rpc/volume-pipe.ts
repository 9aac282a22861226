// The VolumeTransfers service with frames that hold a list of chunks, so that joining and encoding them is one copy.

import { VolumePipeFrame, VolumeTransfersService } from "../gen/volume-jobs.ts";
import { encodeData } from "./bulk-blobs.ts";

/** A frame with chunks has no other fields. */
export interface PipeFrame extends Partial<Omit<VolumePipeFrame, "data">> {
  readonly chunks: readonly Uint8Array[];
}

/** What both ends of a pipe's data connection share. */
export const PIPE_SOCKET = {
  /** How long one end waits for the other to connect, or to confirm the number of bytes. */
  waitMs: 30_000,
  /** The call's pings do not keep this connection open in a NAT or firewall. */
  keepAliveMs: 10_000,
  closed: "the data connection closed during the transfer",
} as const;

export type VolumePipeService = {
  readonly pipe: Pick<VolumeTransfersService["pipe"], "path" | "requestStream" | "responseStream"> & {
    readonly requestSerialize: typeof encode;
    readonly requestDeserialize: typeof decode;
    readonly responseSerialize: typeof encode;
    readonly responseDeserialize: typeof decode;
  };
};

export const VOLUME_PIPE: VolumePipeService = {
  pipe: {
    ...VolumeTransfersService.pipe,
    requestSerialize: encode,
    requestDeserialize: decode,
    responseSerialize: encode,
    responseDeserialize: decode,
  },
};

function encode({ chunks, ...fields }: PipeFrame): Buffer {
  if (chunks.length > 0) return encodeData(chunks);
  return VolumeTransfersService.pipe.requestSerialize(VolumePipeFrame.create(fields));
}

function decode(bytes: Buffer): PipeFrame {
  const { data, ...fields } = VolumePipeFrame.decode(bytes);
  return data.length > 0 ? { chunks: [data] } : { ...fields, chunks: [] };
}
