// An extension of Docker's multiplexed output. On a hijacked connection, a cut between two frames looks like the end of
// the output, so our CLI asks for a last, empty frame.

/** Set to "1" in a request to ask for the frame, and in the response if it will be sent. */
export const END_FRAME_HEADER = "tsswarm-end-frame";
/** The frame's stream number. It is that of stdin, which Docker never sends. */
export const END_STREAM = 0;
