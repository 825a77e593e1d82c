"""EC2's data source for guests without AWS's firmware tables.

cloud-init asks for an IMDSv2 token only where DMI says that it runs on AWS, and containers have no DMI.
"""

import codecs
import logging
import os

from cloudinit import sources, url_helper
from cloudinit.sources import DataSourceEc2

LOG = logging.getLogger(__name__)


class DataSourceSpinifex(DataSourceEc2.DataSourceEc2):
    @property
    def cloud_name(self):
        return DataSourceEc2.CloudNames.AWS

    def _get_data(self):
        if not super()._get_data():
            return False
        # EC2 has no vendor data. Spinifex's points the AWS SDKs at this cloud.
        url = self.metadata_address + "/latest/vendor-data"
        try:
            self.vendordata_raw = url_helper.readurl(
                url, timeout=10, headers=self._get_headers(url), headers_redact=["X-aws-ec2-metadata-token"]
            ).contents
        except url_helper.UrlError as error:
            if error.code != 404:
                LOG.warning("AWS SDKs will not find this cloud until the next boot: %s: %s", url, error)
        return True

    def activate(self, cfg, is_new_instance):
        # Since 24.3 this process also runs the user data, so systemd cannot give that the vendor data's variables.
        super().activate(cfg, is_new_instance)
        if os.path.exists("/run/spinifex-environment"):
            with open("/run/spinifex-environment") as variables:
                for line in variables:
                    os.environ.setdefault(*line.strip().split("=", 1))

    def get_userdata_raw(self):
        # cloud-init would ignore a script or a configuration that begins with a byte order mark.
        data = super().get_userdata_raw()
        if isinstance(data, bytes) and data.startswith(codecs.BOM_UTF8):
            return data[len(codecs.BOM_UTF8):]
        return data


def get_datasource_list(depends):
    needs = (sources.DEP_FILESYSTEM, sources.DEP_NETWORK)
    return sources.list_from_depends(depends, [(DataSourceSpinifex, needs)])
