# Built on the device by Home Assistant, from this folder and what scripts/wheel has put into it.
FROM docker.io/library/python:3.14-slim
RUN apt-get update && apt-get install --yes --no-install-recommends nginx-light \
    && rm --recursive /var/lib/apt/lists
COPY *.whl constraints.txt /tmp/
# Copying an update into the folder leaves the former wheel there. Names contain the commit's time.
RUN PIP_CONSTRAINT=/tmp/constraints.txt pip install --no-cache-dir "$(ls /tmp/gossipfl-*.whl | sort -V | tail -n 1)"
COPY run.py nginx.conf /
# The only folder that Home Assistant keeps and backs up.
ENV HOME=/data
CMD ["python", "/run.py"]
