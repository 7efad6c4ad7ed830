# A static binary on an empty image: nothing else can be attacked, or needs updates.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The files that .dockerignore leaves out must not mark the version as dirty. An archive of the source has no .git.
RUN git ls-files -z --deleted | git update-index -z --assume-unchanged --stdin || true
# The tools of "make learn" are left out too, so make must not call them.
RUN make build IN_COURSE= && mkdir /data

FROM scratch
COPY --from=build /src/bin/dbdb /dbdb
COPY cmd/dbdb/package/NOTICES.txt /usr/share/doc/dbdb/
# Owned by the user below, so that a volume mounted here can be written.
COPY --from=build --chown=65532:65532 /data /data
USER 65532:65532
# With / in PATH, the commands that error messages suggest work in "docker exec".
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/
ENV DBDB_BIND=0.0.0.0 DBDB_DATA_DIR=/data
VOLUME /data
ENTRYPOINT ["/dbdb"]
