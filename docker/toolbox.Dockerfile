# The tutorial's toolbox: the CLI, and the five SDKs with their compilers. compose.yaml builds it.
ARG BASE=debian:trixie-slim

FROM ${BASE}
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        cmake curl esbuild gcc golang-go libc6-dev libevent-dev libjansson-dev liblua5.4-dev \
        libllhttp-dev libmsgpack-c-dev libssl-dev libxxhash-dev lua5.4 nano ninja-build \
        node-typescript nodejs pkg-config python3 python3-dev swig \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /rukun
COPY . .
RUN cmake -B build -G Ninja -DRK_SERVER=OFF -DRK_TESTS=OFF -DRK_BINDINGS=ON -DRK_LTO=OFF \
        '-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O1 -DNDEBUG' \
    && cmake --build build --target product \
    && cmake --install build \
    && ldconfig
# The Go and TypeScript SDKs stay where they are in a checkout, so ./run works in both places.
RUN mkdir -p node_modules/@types \
    && cp -RL /usr/share/nodejs/@types/node node_modules/@types \
    && ln -s ../clients/typescript node_modules/rukun \
    && tsc --build clients/typescript \
    && cd clients/go && go build .
ENV PYTHONPATH=/rukun/build/bindings/python \
    PYTHONDONTWRITEBYTECODE=1 \
    LUA_PATH="/rukun/build/bindings/lua/?.lua;/rukun/build/bindings/lua/?/init.lua;;" \
    LUA_CPATH="/rukun/build/bindings/lua/?.so;;"
WORKDIR /rukun/tutorial
CMD ["sleep", "infinity"]
