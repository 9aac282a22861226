# Unlike its slim variant, this image has Git.
ARG NODE_IMAGE=node:26
FROM $NODE_IMAGE
ADD tsswarm-client-*.tgz /opt/
RUN ln -s /opt/package/tsswarm.cjs /usr/bin/tsswarm
COPY poll.sh /
WORKDIR /state
ENTRYPOINT ["sh", "/poll.sh"]
