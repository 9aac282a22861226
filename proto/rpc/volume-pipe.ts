// The VolumeTransfers service with frames that hold a list of chunks, so that joining and encoding them is one copy.

import { VolumePipeFrame, VolumeTransfersService } from "../gen/volume-jobs.ts";
import { encodeData } from "./bulk-blobs.ts";

export interface PipeFrame {
  /** Only in the first request. */
  readonly jobId?: string;
  readonly chunks: readonly Uint8Array[];
}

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

function encode({ chunks, jobId }: PipeFrame): Buffer {
  if (jobId === undefined) return encodeData(chunks);
  return VolumeTransfersService.pipe.requestSerialize(VolumePipeFrame.create({ jobId }));
}

function decode(bytes: Buffer): PipeFrame {
  const { data, jobId } = VolumePipeFrame.decode(bytes);
  return jobId === "" ? { chunks: data.length === 0 ? [] : [data] } : { jobId, chunks: [] };
}
